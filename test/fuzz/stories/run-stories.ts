/** The part of `npm run fuzz:pg` that runs stories, which are long generated scenarios. */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { STORIES_OF_15, STORIES_OF_18, STORY_GENERATORS } from './generators.ts';
import type { Servers } from './play.ts';
import { startStory } from './play.ts';
import { StoryFuzzer } from './story-fuzzer.ts';
import { Dice } from './story.ts';

export interface StoryOptions {
  readonly seed: number;
  readonly isPostgres18: boolean;
  /** The name of the only generator to run, or undefined to run all that suit the version of PostgreSQL. */
  readonly only: string | undefined;
  /** Number of stories per generator. */
  readonly count: number;
  /** Time limit. No new story starts once it has passed. */
  readonly minutes: number;
  readonly listsExplained: boolean;
  /** Directory in which a file `NAME.jsonl` is recorded for each generator. */
  readonly recordDirectory: string | undefined;
}

/** Returns the number of differences. */
export async function runStories(servers: Servers, options: StoryOptions): Promise<number> {
  const { seed, only, count, minutes, recordDirectory } = options;
  const print = (line: string): void => void process.stdout.write(`${line}\n`);
  const suited = options.isPostgres18 ? STORIES_OF_18 : STORIES_OF_15;
  const generators = Object.entries(only === undefined ? suited : STORY_GENERATORS)
    .filter(([name]) => name === (only ?? name))
    .map(([name, generate]) => ({
      name,
      generate,
      dice: new Dice(seededRandom(seed)),
      record: '',
    }));
  if (generators.length === 0) {
    throw new Error(`--story must be one of: ${Object.keys(STORY_GENERATORS).join(', ')}`);
  }
  const fuzzer = new StoryFuzzer(servers, print);
  const endMs = Date.now() + minutes * 60_000;
  for (let i = 0; i < count && Date.now() < endMs; i++) {
    for (const generator of generators) {
      const agreed = await fuzzer.run(generator.generate(generator.dice));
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
