/** The part of `npm run fuzz:pg` that runs stories, which are long generated scenarios. */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { shrunkIfEven } from '../quorate.ts';
import type { Generators } from './generators.ts';
import { STORIES_OF_15, STORIES_OF_18, STORY_GENERATORS } from './generators.ts';
import type { Servers } from './play.ts';
import { startStory } from './play.ts';
import { StoryFuzzer } from './story-fuzzer.ts';
import { Dice } from './story.ts';

export interface StoryOptions {
  /** The seed of each generator's first story. Each further story takes the next seed. */
  readonly seed: number;
  readonly generators: Generators;
  /** How many smaller variants of a failing story are tried. */
  readonly shrinkPlaysMax: number;
  /** Number of stories per generator. */
  readonly count: number;
  /** Time limit. No new story starts once it has passed. */
  readonly minutes: number;
  readonly listsExplained: boolean;
  /** Directory in which a file `NAME.jsonl` is recorded for each generator. */
  readonly recordDirectory: string | undefined;
}

/** Returns the generator `only`, or else all that suit the version of PostgreSQL. */
export function chosenGenerators(only: string | undefined, isPostgres18: boolean): Generators {
  if (only === undefined) return isPostgres18 ? STORIES_OF_18 : STORIES_OF_15;
  const generate = STORY_GENERATORS[only];
  if (generate === undefined) {
    throw new Error(`--story must be one of: ${Object.keys(STORY_GENERATORS).join(', ')}`);
  }
  return { [only]: generate };
}

/** Returns the number of differences. */
export async function runStories(servers: Servers, options: StoryOptions): Promise<number> {
  const { seed, count, minutes, recordDirectory } = options;
  const print = (line: string): void => void process.stdout.write(`${line}\n`);
  const generators = Object.entries(options.generators).map(([name, generate]) => ({
    name,
    generate,
    record: '',
  }));
  const fuzzer = new StoryFuzzer(servers, print, options.shrinkPlaysMax);
  const endMs = Date.now() + minutes * 60_000;
  for (let i = 0; i < count && Date.now() < endMs; i++) {
    for (const generator of generators) {
      const story = generator.generate(new Dice(seededRandom(seed + i)));
      const agreed = await shrunkIfEven(seed + i, () =>
        fuzzer.run(story, `--story ${generator.name} --seed ${seed + i}`),
      );
      if (agreed && recordDirectory !== undefined)
        generator.record += `${JSON.stringify(agreed)}\n`;
    }
  }
  await fuzzer.finish();
  await Promise.all([startStory(servers.ours), startStory(servers.theirs)]);
  if (recordDirectory !== undefined) {
    for (const { name, record } of generators) {
      fs.writeFileSync(path.join(recordDirectory, `${name}.jsonl`), record);
    }
  }
  if (options.listsExplained) {
    for (const [what, times] of fuzzer.explained) print(`${times} times: ${what}`);
  }
  const counts = Object.entries(fuzzer.counts).map(([what, times]) => `${times} ${what}`);
  print(`seed ${seed}, ${counts[0] ?? ''}; statements: ${counts.slice(1).join(', ')}`);
  return fuzzer.counts.different;
}
