/** How the errors of a subscription's worker are stored and shown. */
import { PublisherError } from '../../../base/publishers.ts';
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import { fromKv } from '../../errors/from-kv.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { formatLsn } from '../../catalog/replication/lsn.ts';
import type { WorkerError } from '../../catalog/replication/subscription-rows.ts';
import { SubscriptionStopped } from './worker-api.ts';

/** Each text of an error is cut to this many characters, because it can quote a row. */
const TEXT_LENGTH_MAX = 4000;

export function workerErrorOf(thrown: unknown): WorkerError {
  const isStop = thrown instanceof SubscriptionStopped;
  const error = isStop ? thrown.error : fromKv(thrown);
  const isSql = error instanceof SqlError;
  const known = isSql || error instanceof PublisherError ? error : undefined;
  const message = error instanceof Error ? error.message : String(error);
  const lines = [message, known?.detail, isSql ? error.context : undefined];
  return {
    sqlState: known?.code ?? SQLSTATE.INTERNAL_ERROR,
    text: lines.flatMap((line) => line?.slice(0, TEXT_LENGTH_MAX) ?? []).join('\n'),
    hint: known?.hint?.slice(0, TEXT_LENGTH_MAX),
    table: isSql && error.table !== undefined ? `${error.schema}.${error.table}` : undefined,
    lsn: isStop ? thrown.lsn : undefined,
  };
}

/** Describes an error without any value of a row. */
export function summaryOf({ sqlState, table }: WorkerError): string {
  return `error ${sqlState}${table === undefined ? '' : ` in table ${table}`}`;
}

/** Returns the sentences that say how to resume a stopped subscription. They contain no value of a row. */
export function resumeHint({ name, disablesOnError }: Subscription, { lsn }: WorkerError): string {
  const alter = `ALTER SUBSCRIPTION ${quoteIdentifier(name)}`;
  const fix = `Fix the cause and run ${alter} ENABLE.`;
  if (lsn === undefined) return fix;
  const then = disablesOnError ? ' before ENABLE' : '';
  return `${fix} To leave out the whole source transaction instead, run ${alter} SKIP (lsn = '${formatLsn(lsn)}')${then}.`;
}
