/** Runs the golden SQL scripts on a cluster with shrunk thresholds, in a different combination for each script. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'vitest';
import type { BulkSizes } from '../../base/bulk-sizes.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import type { ClusterHostOptions } from '../support/cluster-host.ts';
import { clusterHost } from '../support/cluster-host.ts';
import { scaledSample } from '../support/property-runs.ts';
import { recordScript, repeatScript } from '../support/script-repetition.ts';
import { ALL_SCRIPTS, SCRIPTS_DIR } from '../support/script-shards.ts';
import { checkShrunk } from '../support/shrunk-runs.ts';

/**
 * The thresholds whose effect a script can print. They keep their usual values if the first pattern matches the
 * script's name or text.
 */
const VISIBLE: readonly (readonly [script: RegExp, thresholds: RegExp])[] = [
  // Lock escalation, coarsened read sets and the limits of replays change which of several sessions waits, and which
  // snapshot it ends up with. The simulator and the SQL checker cover them.
  [/^[\w@]+:!?>/m, /^bulk-sizes\.(rowLocks|denseRowLocks)$|^(read-set|replay|block-log)\./],
  // Statistics and sizes are estimated from samples.
  [/pg_stats|reltuples/, /^(table-sample|sample-\w+)\./],
  [/_size\(|relpages/, /^live-size\./],
  // These calls commit at once, and so conflict with the coarsened reads of their own statement.
  [/coord\.(try_lock|lock|revoke_lease)/, /^read-set\./],
  // A call returns only a part of a backlog, or nothing while it waits for a feed.
  [/coord\.watch/, /^watch-cursor\.CALL_BYTES$|^shared-feed\.PRIVATE_FEEDS_MAX$/],
  // `last_value` is the end of the node's stock.
  [/NO ORDER/, /^sequence-stocks\./],
  // An error has the context of the statement that flushes the buffered rows.
  [/^(coord-fenced-tables|event-order|plpgsql)\.txt/, /^buffered-inserts\./],
  // Only an inlined call is equal to its body in GROUP BY.
  [/^grouping-equal-values\.txt/, /^(bind-context|inlining)\./],
  // Timing decides whether a statement or only the COMMIT reports a stale fence.
  [/^coord-fence\.txt/, /./],
  // The counters show which indexes the plans use.
  [/^scan-counts\.txt/, /^bitmap-path\./],
];

/** Stores every text and other value of variable size outside its row. */
const LARGE_VALUES = { rowBytesMax: 4, patchedBytesMin: 1 };

async function checkScript(
  file: string,
  options: ClusterHostOptions,
  sizes: Partial<BulkSizes> = {},
  seed?: number,
): Promise<void> {
  const source = readFileSync(path.join(SCRIPTS_DIR, file), 'utf8');
  const recorded = await recordScript(source);
  const visible = VISIBLE.filter(([script]) => script.test(`${file}\n${source}`));
  const isKept = (name: string): boolean => visible.some(([, thresholds]) => thresholds.test(name));
  const check = (): Promise<void> =>
    withBulkSizes(sizes, async () =>
      repeatScript(recorded, await clusterHost({ ...options, file })),
    );
  await checkShrunk(`${file} at ${options.at}`, check, isKept, seed);
}

describe('sql scripts over many ranges', () => {
  it.each(scaledSample(ALL_SCRIPTS))('%s', (file) =>
    checkScript(file, { at: 'other', isSplit: true }),
  );

  it('a block that is retried after SET LOCAL ROLE', () =>
    checkScript('read-filters.txt', { at: 'other', isSplit: true }, {}, 14_715_010));

  it('a DISTINCT ON of which only one of two equal calls is inlined', () =>
    checkScript('grouping-keys.txt', { at: 'other', isSplit: true }, {}, 7_984_820));
});

describe('sql scripts with large values', () => {
  it.each(scaledSample(scaledSample(ALL_SCRIPTS)))('%s', (file) =>
    checkScript(file, { at: 'leader' }, LARGE_VALUES),
  );

  it('an aggregate of which only one of two equal calls is inlined', () =>
    checkScript('grouping-keys.txt', { at: 'leader' }, LARGE_VALUES, 15_847_878));
});
