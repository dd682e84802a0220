/** Random vectors from a mixture of normal distributions, whose centers have the standard deviation 1. */
import { must } from '../../base/assert.ts';
import type { VectorBenchFlags } from '../flags/workload-flags.ts';
import { SeededRandom } from '../driver/random.ts';

/** Returns a function that draws the next vector, as text. */
export function clusteredVectors({
  dimensions,
  clusters,
  spread,
}: Pick<VectorBenchFlags, 'dimensions' | 'clusters' | 'spread'>): () => string {
  const random = new SeededRandom(1);
  const normal = (): number =>
    Math.sqrt(-2 * Math.log(1 - random.next())) * Math.cos(2 * Math.PI * random.next());
  const centers = Array.from({ length: clusters }, () =>
    Array.from({ length: dimensions }, normal),
  );
  return () => {
    const center = must(centers[random.between(0, clusters - 1)]);
    // Scaled integers print several times faster than fractions.
    return `[${center.map((mean) => Math.round((mean + (normal() * spread) / 100) * 1e4)).join('e-4,')}e-4]`;
  };
}
