/** What operators see of feeds and protections. This file has no imports, because the console's page uses it too. */

/** An open feed, as operators see it. */
export interface FeedStatus {
  readonly purpose: string;
  /** The age of the resolved timestamp that the consumer has last received. */
  readonly lagMs: number;
  /** The size of the changes that were fetched and wait for delivery. */
  readonly backlogBytes: number;
  /** Whether a span has kept the resolved timestamp from rising for several seconds. */
  readonly isStalled: boolean;
}

/** A protection of all keys, as operators see it. */
export interface KeptHistory {
  readonly owner: string;
  /** The age of the protected timestamp. */
  readonly ageMs: number;
  /** The time until the protection expires unless it is advanced. Undefined once it is lost. */
  readonly leftMs: number | undefined;
  /** What is wrong and what to do, as a sentence. */
  readonly warning: string | undefined;
}
