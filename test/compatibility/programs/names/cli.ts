export type {
  GroupStatus,
  HazardList,
  InDoubtList,
  InDoubtTransaction,
  MadeGroup,
  ReplicaStatus,
  ShownTransaction,
  UpgradedGroup,
} from '@verdict/cli'
