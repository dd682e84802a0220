/**
 * ALTER SUBSCRIPTION ... REFRESH SEQUENCES. It has the effect of `setval`, so it is not transactional. It reads and
 * checks all values before it sets the first.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { SequenceDescriptor } from '../../catalog/descriptors.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { SqlError, serializationFailure } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { fullName } from '../../parser/names/relation-names.ts';
import { withNewestCatalog } from '../../session/catalog/table-lookup.ts';
import { SequenceChanged } from '../../sequences/sequence-numbers.ts';
import type { SessionContext } from '../../session/state/session-context.ts';
import type { PublisherCommands } from './publisher-commands.ts';
import { relationNameOf } from './publisher-commands.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The number of sequences that one query reads, and that are set concurrently. */
const BATCH_SIZE = threshold('refresh-sequences.BATCH_SIZE', 100, 1);

interface NewValue {
  readonly descriptor: SequenceDescriptor;
  readonly last: bigint;
  readonly isCalled: boolean;
}

export function* refreshSequences(ctx: SessionContext, publisher: PublisherCommands): Steps<void> {
  const names = yield* wait(
    publisher.query(
      `SELECT n.nspname, c.relname FROM pg_catalog.pg_class c
       JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind = 'S'`,
      'receive list of sequences from the publisher',
    ),
  );
  const remote = new Set(names.map((row) => fullName(relationNameOf(row))));
  const sequences = (yield* withNewestCatalog(ctx, (catalog) => catalog.scans.all()))
    .filter((each) => each.kind === 'sequence')
    .filter((each) => !isTemporary(each) && remote.has(fullName(each)));
  const batches: NewValue[][] = [];
  for (let at = 0; at < sequences.length; at += BATCH_SIZE.value)
    batches.push(yield* wait(readValues(publisher, sequences.slice(at, at + BATCH_SIZE.value))));
  for (const batch of batches) {
    ctx.signal.throwIfAborted();
    const results = yield* wait(Promise.allSettled(batch.map((value) => setValue(ctx, value))));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }
}

/** Reads each sequence itself. `pg_sequences` hides the value of one that was restarted and not used since. */
async function readValues(
  publisher: PublisherCommands,
  sequences: readonly SequenceDescriptor[],
): Promise<NewValue[]> {
  const queries = sequences.map(
    (each, i) => `SELECT ${i}, last_value, is_called FROM ${fullName(each)}`,
  );
  const rows = await publisher.query(queries.join(' UNION ALL '), "read the publisher's sequences");
  return rows.map(([i, text, isCalled]) => {
    const descriptor = must(sequences[Number(i)]);
    const last = BigInt(must(text));
    const { min, max } = descriptor;
    if (min <= last && last <= max) return { descriptor, last, isCalled: isCalled === 't' };
    throw new SqlError(
      SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE,
      `the publisher's value ${last} is out of bounds for sequence ${fullName(descriptor)} (${min}..${max})`,
      { hint: 'Change its bounds with ALTER SEQUENCE. No sequence has been set.' },
    );
  });
}

async function setValue(
  { shared }: Pick<SessionContext, 'shared'>,
  { descriptor, last, isCalled }: NewValue,
): Promise<void> {
  try {
    await shared.sequences.setValue({ descriptor, isOwn: false }, last, isCalled);
  } catch (error) {
    if (!(error instanceof SequenceChanged)) throw error;
    throw serializationFailure(`Sequence ${fullName(descriptor)} was changed concurrently.`);
  }
}
