/**
 * `npm run fuzz:parsers` sends damaged input to Quorate's parsers and prints each input that caused an internal error
 * or took too long. The exit code is 1 if there was such an input.
 */
import process from 'node:process';
import { parseArgs } from 'node:util';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { withoutRepetitions } from '../repetitions.ts';
import { TARGETS } from './all-targets.ts';
import type { Attempt } from './target.ts';

/**
 * An input that takes longer than this is reported. The limit is on CPU time, so that other load on the machine does
 * not count.
 */
const SLOW_MS = 2000;
const SHOWN_CHARS = 400;

const { values } = parseArgs({
  options: {
    target: { type: 'string', multiple: true, default: Object.keys(TARGETS) },
    seed: { type: 'string', default: '1' },
    minutes: { type: 'string', default: '1' },
    trace: { type: 'boolean', default: false },
  },
});

/** Abbreviates an input for printing. Long inputs are mostly repetitions, which are shown as a count. */
function abbreviate(input: string): string {
  return JSON.stringify(withoutRepetitions(input).slice(0, SHOWN_CHARS));
}

for (const name of values.target) {
  const target = TARGETS[name];
  if (target === undefined)
    throw new Error(`--target must be one of ${Object.keys(TARGETS).join(', ')}`);
  const endMs = performance.now() + Number(values.minutes) * 60_000;
  const seen = new Set<string>();
  let seed = Number(values.seed);
  let inputCount = 0;
  const report = (problem: string, input: string): void => {
    process.exitCode = 1;
    if (!seen.has(problem))
      console.log(`--target ${name} --seed ${seed}: ${problem}\n  ${abbreviate(input)}`);
    seen.add(problem);
  };
  const attempt: Attempt = async (input, work) => {
    inputCount++;
    if (values.trace) console.log(seed, abbreviate(input));
    const before = process.cpuUsage();
    await work().catch((error: unknown) => report(String(error).slice(0, SHOWN_CHARS), input));
    const { user, system } = process.cpuUsage(before);
    const cpuMs = Math.round((user + system) / 1000);
    if (cpuMs > SLOW_MS) report(`took ${cpuMs} ms`, input);
  };
  do {
    await target(seededRandom(seed), attempt);
    seed++;
  } while (performance.now() < endMs);
  console.log(
    `${name}: ${inputCount} inputs, seeds ${values.seed} to ${seed - 1}, ${seen.size} problems`,
  );
}
