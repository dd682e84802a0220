/**
 * Inverted index keys for `cube`. Each of the first three axes is divided into a tree of cells, with 16 children per
 * cell. A cube has one key per axis: the smallest cell that contains its side. A search intersects the axes.
 */
import type { KeyQuery, KeyRules } from '../../functions/inverted/key-query.ts';
import { allOf, anyOf, hasKey, hasPrefix, textKey } from '../../functions/inverted/key-query.ts';
import type { Side } from './type.ts';
import { boundsOf } from './type.ts';
import { threshold } from '../../../base/thresholds.ts';

const AXES = ['x', 'y', 'z'];
const DEPTH = 8;
/** A search descends until the next level would need more cells than this. */
const CELLS_MAX = threshold('index-keys.CELLS_MAX', 12, 1);

const bits = new DataView(new ArrayBuffer(4));

/** Maps a coordinate to a 32-bit number, without reversing the order of any two. */
function leafOf(value: number): number {
  bits.setFloat32(0, Math.abs(value));
  return 2 ** 31 + (value < 0 ? -1 : 1) * bits.getUint32(0);
}

/** Returns the cells that a side touches, for each level from the root down, while there are at most `max`. */
function levelsOf(axis: string, [low, high]: Side = [NaN, NaN], max = CELLS_MAX.value): string[][] {
  const levels = [[axis]];
  // A missing side and NaN can match anything, so they stay at the root.
  for (let depth = 1; depth <= DEPTH && low <= high; depth++) {
    const shift = 4 * (DEPTH - depth);
    const first = leafOf(low) >>> shift;
    const length = (leafOf(high) >>> shift) - first + 1;
    if (length > max) break;
    levels.push(
      Array.from({ length }, (_, i) => axis + (first + i).toString(16).padStart(depth, '0')),
    );
  }
  return levels;
}

function overlapping(levels: readonly string[][]): KeyQuery {
  const larger = levels.slice(0, -1).flat().map(textKey).map(hasKey);
  return anyOf([...larger, ...(levels.at(-1) ?? []).map(hasPrefix)]);
}

export const CUBE_KEYS: KeyRules = {
  keysFor: () => (cube) => {
    const bounds = boundsOf(cube as Uint8Array);
    return AXES.flatMap((axis, i) => levelsOf(axis, bounds[i], 1).at(-1) ?? []).map(textKey);
  },
  queryFor(symbol) {
    if (!['=', '&&', '@>', '<@'].includes(symbol)) return undefined;
    return (cube) => {
      const bounds = boundsOf(cube as Uint8Array);
      const axes = AXES.map((axis, i) => levelsOf(axis, bounds[i]));
      // A side that includes zero touches only the largest cells, which hold most rows.
      return allOf(axes.filter((levels) => levels.length > 2).map(overlapping));
    };
  },
};
