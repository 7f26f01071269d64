/**
 * Every seed with which a search has failed, by the name of the search, whether the product or the check was at fault.
 * The candidate's check replays each as its own case. Add a seed when the long run finds one, and never remove it.
 */
export const failedSeeds: Readonly<Record<string, readonly number[]>> = {
  'simulate-system': [68, 5_004_718, 6_000_065, 6_000_325, 7_230_928, 9_101_589, 9_108_978, 979_993_284, 979_993_289],
  'simulate-mixes': [300_003, 90_427_523],
  'simulate-chains': [264, 417_880_518, 417_887_597],
  'simulate-bursts': [1_000_029, 8_800_022],
  'simulate-snapshots': [511_939_922, 511_947_034],
  'simulate-short-path': [349_798_154, 605_616_075, 773_393_114],
  'simulate-servers': [704_416_591],
  'simulate-raft': [51_000_376, 61_007_083],
  'simulate-paxos': [663_390_026],
  'simulate-forming': [585_256_223],
  'differential-programs': [
    2_433, 3_247, 4_414, 32_000_055, 485_635_537, 507_794_765, 589_407_605, 862_360_642, 976_546_219,
  ],
  'differential-layers': [216_590_640, 397_135_130, 426_831_710],
  'differential-releases-postgres': [365_424_076, 731_099_464, 840_287_799],
  'differential-releases-mysql': [717_512_968, 717_512_998, 809_966_006, 906_910_818],
  streams: [1_001],
  'chaos-calls': [312_808_474],
  'chaos-mysql': [337_069_789],
  'chaos-plain-nats': [665_443_800],
}
