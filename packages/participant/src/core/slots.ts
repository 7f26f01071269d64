import type { OwnerName } from '@verdict/protocol'

// Decides which branch may take a slot of an instance's capacity.
//
// The *rank* of a branch is the number of branches that its transaction already has at other participants. The branches
// up to a rank must leave one slot to each higher rank. Transactions therefore cannot deadlock on slots: a waiting
// branch of the highest rank anywhere is kept out only while a branch of at least that rank holds a slot, and the
// transaction of that holder cannot be waiting, because it would wait with a still higher rank.
//
// The slots for higher ranks come on top of the capacity, as far as the resource has room for them (`extraCapacity`).
// The others are part of the capacity.
//
// *Spare* slots let the quiet routes of a client pass a route that fills the instance. They come on top of both, and a
// branch never waits for a spare slot alone, so they do not affect the argument above.

/** The most slots that are kept for higher ranks. They are enough for transactions with eight participants. */
const maxReserved = 7

/** If a resource has no room for spare slots, they may replace the slots of the ranks above this one. */
const highestCommonRank = 4

/** A small capacity keeps fewer slots, so that most of it remains for new transactions. */
const maxReservedShare = 1 / 4

/**
 * How many times the free slots one owner may hold while others need some. With 7 that is at most seven eighths of all
 * slots.
 */
const maxShareOfFree = 7

/** The branches of one owner with one rank, and how many slots they hold. */
export interface Share {
  readonly owner: OwnerName
  readonly rank: number
  readonly held: number
}

/**
 * @param otherBranches undefined for work that needs no further slot. It may use every slot.
 */
export function rankOf(capacity: number, otherBranches: number = maxReserved): number {
  return Math.min(otherBranches, maxReserved, Math.floor(capacity * maxReservedShare))
}

/** The slots for higher ranks, and half as many spare slots. A resource should offer them as its `extraCapacity`. */
export function extraSlots(capacity: number): number {
  return Math.floor(1.5 * rankOf(capacity))
}

/** The limits of a resource. */
export interface Room {
  readonly capacity: number
  readonly extraCapacity?: number
  readonly initialCapacity?: number
}

/** All slots of an instance. */
export function totalSlots({ capacity, extraCapacity = 0 }: Room): number {
  return capacity + Math.min(extraCapacity, extraSlots(capacity))
}

/** The slots that are given out by rank. */
export function rankedSlots(room: Room): number {
  return Math.min(totalSlots(room), room.capacity + rankOf(room.capacity))
}

/** How many branches may hold a spare slot. */
export function spareSlots(room: Room): number {
  const topRank = rankOf(room.capacity)
  const onTop = totalSlots(room) - rankedSlots(room)
  return Math.max(onTop, topRank - highestCommonRank)
}

/**
 * The limits for the queue of a client in the instance's process. If reserved slots are part of the capacity, the
 * instance keeps them free only while it sees more demand than its capacity, so the client must not hide all of that
 * demand.
 */
export function clientLimitsOf(room: Room): Readonly<Record<'slots' | 'spareSlots' | 'initialSlots', number>> {
  const reserved = rankOf(room.capacity)
  const hasRoomOnTop = rankedSlots(room) === room.capacity + reserved
  const slots = room.capacity + (hasRoomOnTop ? 0 : 2 * reserved)
  const { capacity, initialCapacity = capacity } = room
  return { slots, spareSlots: spareSlots(room), initialSlots: initialCapacity < capacity ? initialCapacity : slots }
}

/**
 * The number of branches of which a quarter may wait for a silent participant. That quarter must leave some of the
 * initial slots to other transactions.
 */
export function capacityDuringSilence({ capacity, initialCapacity = capacity }: Room): number {
  return Math.min(capacity, 3 * initialCapacity)
}

/** The slots that an owner holds. */
export function heldBy(shares: readonly Share[], owner: OwnerName): number {
  return shares.reduce((sum, share) => (share.owner === owner ? sum + share.held : sum), 0)
}

/** Whether a further branch of this rank leaves one slot to each higher rank. */
export function fitsRank(room: Room, shares: readonly Share[], rank: number): boolean {
  const topRank = rankOf(room.capacity)
  const total = rankedSlots(room)
  for (let upTo = rank; upTo <= topRank; upTo += 1) {
    let held = 0
    for (const share of shares) if (share.rank <= upTo) held += share.held
    if (held >= total - (topRank - upTo)) return false
  }
  return true
}

/**
 * Whether a share above the lowest rank holds no slot. The owner's other ranks must not keep it from its first one,
 * because their transactions may be waiting for this rank at other instances, and then never free their slots.
 */
function lacksFirstSlot({ rank, held }: Share): boolean {
  return rank > 0 && held === 0
}

/** Whether a further branch leaves enough of the free slots to other owners. */
export function fitsOwner(free: number, shares: readonly Share[], share: Share): boolean {
  return heldBy(shares, share.owner) < maxShareOfFree * free || lacksFirstSlot(share)
}

/** The slots that count against a share when several wait for one slot. The share with the fewest gets it. */
export function countedAgainst(shares: readonly Share[], share: Share): number {
  return lacksFirstSlot(share) ? 0 : heldBy(shares, share.owner)
}
