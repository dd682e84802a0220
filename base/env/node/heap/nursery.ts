/**
 * Controls when V8 collects its young generation (the nursery). A collection blocks the event loop while it copies the
 * live objects. For most statements almost nothing is live, so collecting late and rarely is best. For a statement that
 * retains many rows almost everything is live, so collecting early keeps the pauses short.
 *
 * V8 plans the next collection at the end of the previous one, so a new threshold needs a collection to take effect.
 * Without one, a statement could first fill the whole nursery with live rows, which take two long pauses to move out.
 */
import v8 from 'node:v8';
import type { Scheduler, Timer } from '../../env.ts';
import { collector } from './collector.ts';

/** How full the nursery is when a collection is scheduled. `LATE_PERCENT` is V8's default. */
const LATE_PERCENT = 80;
const EARLY_PERCENT = 10;
/** Early collection continues for this long, so that a series of large statements forces only one collection. */
const LINGER_MS = 250;

/** The operations on V8 that the policy needs. */
export interface Nursery {
  setTrigger(percent: number): void;
  collect(): void;
}

const V8_NURSERY: Nursery = {
  setTrigger: (percent) => v8.setFlagsFromString(`--minor-gc-task-trigger=${percent}`),
  collect: () => collector()({ type: 'minor' }),
};

/** Returns a function that is told whenever statements begin or cease to retain many rows. */
export function nurseryPolicy(
  scheduler: Pick<Scheduler, 'after'>,
  nursery = V8_NURSERY,
): (retainsRows: boolean) => void {
  let isEarly = false;
  let lingering: Timer | undefined;
  return (retainsRows) => {
    lingering?.cancel();
    if (!retainsRows) {
      lingering = scheduler.after(LINGER_MS, () => {
        isEarly = false;
        nursery.setTrigger(LATE_PERCENT);
      });
    } else if (!isEarly) {
      isEarly = true;
      nursery.setTrigger(EARLY_PERCENT);
      nursery.collect();
    }
  };
}
