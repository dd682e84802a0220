/** Looks up slow requests in `pg_stat_activity` and `pg_blocking_pids()`, as an operator would. */
import type { Stage } from './stage.ts';
import { rowsOf } from './stage.ts';

const INTERVAL_MS = 100;
const ACTIVITY =
  "SELECT pid, wait_event, pg_blocking_pids(pid) FROM pg_stat_activity WHERE state = 'active'";

export async function monitor(stage: Stage, isOver: () => boolean): Promise<void> {
  const { world, history, dice, application } = stage;
  const connection = await stage.connect(dice.int(1, application.nodes));
  while (!isOver()) {
    await stage.sleep(INTERVAL_MS);
    const atMs = world.nowMs;
    const slow = history.attempts.flatMap(({ pid, requests }) => {
      const request = requests.at(-1);
      return request?.endMs === Infinity && atMs - request.startMs > INTERVAL_MS
        ? { pid, request }
        : [];
    });
    if (slow.length === 0) continue;
    const rows = await rowsOf(connection, ACTIVITY);
    for (const { pid, request } of slow) {
      // The row of a request that has ended meanwhile can describe the next one.
      if (request.endMs !== Infinity) continue;
      const [, wait, pids] = rows.find((row) => Number(row[0]) === pid) ?? [];
      request.sightings.push({
        atMs,
        wait: wait ?? undefined,
        blockers: pids?.match(/\d+/g)?.map(Number) ?? [],
      });
    }
  }
}
