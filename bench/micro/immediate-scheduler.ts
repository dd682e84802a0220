/**
 * A minimal scheduler for a standalone store. Deferred work runs in the next event-loop iteration, and timers never
 * fire.
 */
import type { Scheduler } from '../../base/env/env.ts';

export const immediateScheduler: Scheduler = {
  after: () => ({ cancel: () => undefined }),
  defer: (fn) => void setImmediate(fn),
  deferLast: (fn) => void setImmediate(fn),
  sleep: () => Promise.reject(new Error('not used')),
};
