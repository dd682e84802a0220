/** Draws an application and the layout of its cluster. */
import type { Dice } from '../sql-checker/themes/theme.ts';
import type { Bulk } from './activities.ts';
import { ACTIVITIES } from './activities.ts';

export interface Application {
  readonly activities: readonly string[];
  readonly mode: 'auto' | 'optimistic' | 'locking' | 'reserving' | 'serial';
  readonly modeOn: 'database' | 'tables';
  readonly nodes: 3 | 6;
  /** `changing` ranges are split, and change their leaders, while the clients run. */
  readonly ranges: 'one' | 'several' | 'changing';
  readonly bulk: Bulk;
  /** Only traces show how often a statement ran. Some applications run without them, as most real ones do. */
  readonly isTraced: boolean;
  /** Whether all clients share a pool, so that each try gets any connection, on any node. */
  readonly isPooled: boolean;
}

/** Consecutive seeds have each activity in turn, with up to three others. */
export function drawApplication(seed: number, dice: Dice): Application {
  const names = Object.keys(ACTIVITIES);
  const others = Array.from({ length: dice.int(0, 3) }, () => dice.pick(...names));
  return {
    activities: names.filter((name, i) => i === seed % names.length || others.includes(name)),
    mode: dice.chance(0.6) ? 'auto' : dice.pick('optimistic', 'locking', 'reserving', 'serial'),
    modeOn: dice.pick('database', 'tables'),
    nodes: dice.pick(3, 3, 3, 6),
    ranges: dice.pick('one', 'several', 'changing'),
    bulk: dice.pick('default', 'small', 'spans'),
    isTraced: dice.chance(0.8),
    isPooled: dice.chance(0.5),
  };
}

export function formatApplication(application: Application): string {
  const { activities, mode, modeOn, nodes, ranges, bulk, isPooled } = application;
  const where = mode === 'auto' ? '' : ` on the ${modeOn}`;
  return `${activities.join(', ')}; mode ${mode}${where}; ${nodes} nodes; ranges: ${ranges}; bulk sizes: ${bulk}${isPooled ? '; pooled' : ''}`;
}
