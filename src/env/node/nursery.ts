/**
 * When V8 collects its nursery. A collection holds the event loop for as long as it copies what still lives. Of most
 * statements that is nearly nothing, and a large nursery is collected seldom; of one that keeps many rows it is nearly all.
 *
 * V8 reads the flag whenever it asks whether a collection is due between two turns of the event loop.
 */
import v8 from 'node:v8';

/** How full the nursery is then. The first is what V8 has by itself. */
const LATE_PERCENT = 80;
const EARLY_PERCENT = 10;

export function collectNurseryEarly(isEarly: boolean): void {
  v8.setFlagsFromString(`--minor-gc-task-trigger=${isEarly ? EARLY_PERCENT : LATE_PERCENT}`);
}
