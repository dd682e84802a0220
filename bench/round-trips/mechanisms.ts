/**
 * The mechanisms that `npm run bench -- shortcuts` measures: the shortcuts, and two ways to combine a query's reads.
 */
import type { Shortcut } from '../../base/shortcuts.ts';
import { SHORTCUTS } from '../../base/shortcuts.ts';
import { withoutRewrites } from '../../sql/optimize/rewrites.ts';

export const MECHANISMS = [...SHORTCUTS, 'batched-lookups', 'runahead'] as const;

export type Mechanism = (typeof MECHANISMS)[number];

/** `measure` must start its nodes without the shortcuts that it receives. */
export function without<T>(name: Mechanism, measure: (off: Shortcut[]) => Promise<T>): Promise<T> {
  if (name !== 'batched-lookups' && name !== 'runahead') return measure([name]);
  return withoutRewrites([name === 'runahead' ? name : 'batched subplans'], () => measure([]));
}
