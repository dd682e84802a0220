/**
 * The public API of `quorate/testing`, which runs a cluster of production nodes inside a test process. Everything
 * exported here is a supported interface.
 */
export { createCluster } from './create-cluster.ts';
export { DatabaseError } from './database-error.ts';
export { explore } from './explore/entry-point.ts';
export { ExploreError } from './explore/explore-error.ts';
export { ImageError } from './image-error.ts';
export type {
  Cluster,
  ClusterOptions,
  DateTime,
  Duration,
  Endpoint,
  ExploreOptions,
  ExploreResult,
  FindRacesOptions,
  ForkOptions,
  ImageFile,
  KnownRace,
  QueryResult,
  Queryable,
  Race,
  Row,
  Scenario,
  Session,
  TestPool,
  Transactional,
} from './types.ts';
