/** The mutant of each promise, with the applications that are most likely to expose it. */
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import type { Application } from './application.ts';
import type { Promised } from './promises.ts';

interface ProgressMutant {
  readonly rule: Rule;
  readonly promise: Promised;
  readonly application: Partial<Application>;
}

export const PROGRESS_MUTANTS: readonly ProgressMutant[] = [
  {
    rule: 'TXN-43',
    promise: 'a statement finishes',
    application: { activities: ['reports', 'insert-select'], mode: 'locking' },
  },
  {
    rule: 'TXN-63',
    promise: 'a COMMIT succeeds',
    application: { activities: ['scans', 'hot-rows'], mode: 'locking' },
  },
  {
    rule: 'TXN-44',
    promise: 'only conflicts wait',
    application: { activities: ['counts'], mode: 'reserving' },
  },
  {
    rule: 'TXN-45',
    promise: 'every wait ends',
    application: {
      activities: ['second-connections', 'hot-rows'],
      mode: 'serial',
      modeOn: 'database',
    },
  },
  {
    rule: 'TXN-46',
    promise: 'every wait is visible',
    application: { activities: ['opposite-orders'], mode: 'reserving' },
  },
  {
    rule: 'TXN-47',
    promise: 'a set mode holds',
    application: { activities: ['opposite-orders'], mode: 'locking' },
  },
];
