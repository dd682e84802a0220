/**
 * The stored form of logical decoding messages. Each message is a row with a new key, so emitters never conflict:
 *
 *   0x06 <database> 'n' or 't' <unique number> 0x01    ->    <prefix> 0x00 <content>
 *
 * A slot reads the row's insertion from the change feed, like that of any other row. The row itself is deleted within
 * seconds, and its version lasts as long as a slot protects that history.
 */
import { asBuffer } from '../../../base/bytes.ts';
import { MESSAGES_SPAN, encodeId, ROW_END } from '../../../base/kv/keyspace.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import { type Span, prefixSpan, type Key } from '../../../base/span.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { LogicalMessage } from '../../functions/session-hooks.ts';
import { threshold } from '../../../base/thresholds.ts';

export const MESSAGE_BYTES_MAX = 16 << 20;
const NUMBER_DIGITS = 16;
const TRANSACTIONAL = 't';
/** Sorts before `TRANSACTIONAL`, so that such a message never interrupts a transaction with the same timestamp. */
const STANDALONE = 'n';
const SWEPT_AT_ONCE = threshold('message-rows.SWEPT_AT_ONCE', 5000, 1);

export function messagesOf(database: number): Span {
  return prefixSpan((MESSAGES_SPAN.start + encodeId(database)) as Key);
}

/** The numbers must ascend within a transaction, because they order its messages. */
export function encodeMessageRow(
  database: number,
  number: bigint,
  { isTransactional, prefix, content }: LogicalMessage,
): KvRow {
  const bytes = Buffer.byteLength(prefix) + content.length;
  if (bytes > MESSAGE_BYTES_MAX) {
    const message = `logical decoding message of ${bytes} bytes exceeds the maximum of ${MESSAGE_BYTES_MAX} bytes`;
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message, {
      hint: 'Divide it into several messages.',
    });
  }
  const kind = isTransactional ? TRANSACTIONAL : STANDALONE;
  const digits = number.toString(16).padStart(NUMBER_DIGITS, '0');
  const key = (messagesOf(database).start + kind + digits + ROW_END) as Key;
  return { key, value: Buffer.concat([Buffer.from(`${prefix}\0`), content]) };
}

export function decodeMessageRow({ key, value }: KvRow): LogicalMessage {
  const end = value.indexOf(0);
  return {
    isTransactional: key.at(-NUMBER_DIGITS - 2) === TRANSACTIONAL,
    prefix: asBuffer(value).toString('utf8', 0, end),
    content: value.subarray(end + 1),
  };
}

/** Deletes the messages up to the closed timestamp. While there are none, it wakes no range. */
export async function sweepMessages(
  kv: KvClient,
  isResponsible: () => Promise<boolean>,
  signal: AbortSignal,
): Promise<void> {
  const options = { txnMaxBytes: MESSAGE_BYTES_MAX, signal, retry: 'never' } as const;
  await runTransaction(kv, { ...options, asOf: kv.closedTime() }, async (past) => {
    const cursor = past.scan(MESSAGES_SPAN, undefined, { expectedRows: 1 });
    try {
      for (let rows = await cursor.next(); rows !== undefined && (await isResponsible());) {
        const keys: Key[] = [];
        for (; rows !== undefined && keys.length < SWEPT_AT_ONCE.value; rows = await cursor.next())
          for (const { key } of rows) keys.push(key);
        await runTransaction(kv, options, async (txn) => {
          for (const key of keys) await txn.delete(key, undefined);
        });
      }
    } finally {
      cursor.close();
    }
  });
}
