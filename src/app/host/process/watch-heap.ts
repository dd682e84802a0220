/** Connects the heap gauge of a node's process with its SQL budget. */
import type { Scheduler, Timer } from '../../../../base/env/env.ts';
import { type HeapLimits, V8HeapGauge } from '../../../../base/env/node/heap/v8-heap-gauge.ts';
import { installHeapGauge } from '../../../../base/heap-gauge.ts';
import type { NodeMemory } from '../../../../sql/exec/node-memory.ts';

/** A heap that has forced no collection for this long has room again. */
const MEASUREMENT_LASTS_MS = 15_000;

export function watchHeap(
  limits: HeapLimits,
  memory: NodeMemory,
  scheduler: Pick<Scheduler, 'after'>,
): void {
  let expiry: Timer | undefined;
  const noteRoom = (bytes: number): void => {
    memory.limitGrowth(bytes);
    expiry?.cancel();
    expiry = scheduler.after(MEASUREMENT_LASTS_MS, () => memory.limitGrowth(Infinity));
  };
  installHeapGauge(new V8HeapGauge(limits, { caches: memory.caches, noteRoom }));
}
