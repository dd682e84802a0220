/** Random choices that a run's seed determines. */
import type { Random } from '../../base/env/env.ts';

export function pick<T>(random: Random, choices: readonly T[]): T {
  return choices[random.int(0, choices.length - 1)] as T;
}

export function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const result = [...items];
  for (let i = result.length - 1; i > 0; i--) {
    const j = random.int(0, i);
    [result[i], result[j]] = [result[j] as T, result[i] as T];
  }
  return result;
}
