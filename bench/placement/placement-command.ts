/**
 * `npm run bench -- placement` demonstrates automatic range splitting and leader placement. It loads a table with one
 * statement and prints its ranges once it has split. Clients on all nodes then work on a hot part of the table, while
 * throughput and leaders are printed periodically. The exit code is 1 if the table does not split or the data check
 * fails.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import { timeMs, waitFor } from '../driver/wait.ts';
import type { PlacementFlags } from '../flags/workload-flags.ts';
import { withRunner } from '../runner.ts';
import { aligned, formatErrors, print, reportViolations, startTable } from '../table.ts';
import { TABLE, hotKeys } from './hot-keys.ts';

const WINDOW_S = 5;
const SPLIT_MAX_S = 60;
/** Time allowed for further splits after the first one. */
const SETTLE_MS = 2000;

const COLUMNS = ['operations/s', 'CPU µs per operation, by node', 'errors', 'range leaders'];
const SHOW_RANGES = `SHOW RANGES FROM TABLE ${TABLE}`;

export function runPlacementCommand(flags: PlacementFlags): Promise<number> {
  return withRunner(flags, async (runner) => {
    const target = await runner.quorate({ nodes: flags.nodes });
    const workload = hotKeys(flags.rows);
    const loadMs = await timeMs(() => runner.load(target, workload));
    print(`loaded after ${(loadMs / 1000).toFixed(1)} s`);
    const hasSplit = async (): Promise<boolean> => (await runSql(target, SHOW_RANGES)).length > 1;
    const limits = { maxMs: SPLIT_MAX_S * 1000, pollMs: 250 };
    const splitMs = await timeMs(() => waitFor('the table to split', hasSplit, limits));
    print(`split after ${((loadMs + splitMs) / 1000).toFixed(1)} s`);
    await sleep(SETTLE_MS);
    await printRanges(target);
    const printRow = startTable(['second', ...COLUMNS]);
    const window = { clients: flags.clients, warmUpSeconds: 0, seconds: WINDOW_S };
    for (let second = WINDOW_S; second <= flags.seconds; second += WINDOW_S) {
      const measured = await runner.measure(target, workload, { ...window, repetition: second });
      const { throughput, errors, nodes, operations } = measured;
      printRow([
        String(second),
        throughput.toFixed(0),
        nodes.map(({ cpuSeconds = NaN }) => Math.round((cpuSeconds * 1e6) / operations)).join(' '),
        formatErrors(errors),
        (await runSql(target, SHOW_RANGES)).map(([, , , leader]) => leader).join(' '),
      ]);
    }
    await printRanges(target);
    return reportViolations(await runner.check());
  });
}

async function printRanges(target: Target): Promise<void> {
  const rows = (await runSql(target, SHOW_RANGES)).map(([id, start, , leader, , bytes, , , why]) =>
    [id, start, (Number(bytes) / 2 ** 20).toFixed(0), leader, why].map((cell) => cell ?? ''),
  );
  print(`\n${aligned([['range', 'from', 'MiB', 'leader', 'reason'], ...rows])}`);
}
