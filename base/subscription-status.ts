/** What operators see of a subscription. This file has no imports, because the console's page uses it too. */

/** It contains no value of a row, so it can be shown without a login. */
export interface SubscriptionStatus {
  readonly database: string;
  readonly name: string;
  readonly state: 'copying' | 'streaming' | 'waiting' | 'retrying' | 'stopped';
  /** The age of the oldest source transaction that has arrived and is not applied. Absent unless it streams. */
  readonly lagMs?: number | undefined;
  /** The SQLSTATE and the table of the last error. */
  readonly error?: string | undefined;
  /** The statements that resume a stopped subscription. */
  readonly hint?: string | undefined;
}
