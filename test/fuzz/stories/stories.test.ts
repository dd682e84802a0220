/**
 * Replays recorded stories (generated scenarios) and compares the results with the answers of PostgreSQL. To record
 * them, run `npm run fuzz:pg` with `--record-stories`.
 */
import fs from 'node:fs';
import path from 'node:path';
import { expect, it } from 'vitest';
import { scaledSample } from '../../support/property-runs.ts';
import { checkShrunk } from '../../support/shrunk-runs.ts';
import { answerTo, connect } from '../answer.ts';
import { startQuorate } from '../quorate.ts';
import { STORY_GENERATORS, nodesFor } from './generators.ts';
import { matchesRecord, startStory } from './play.ts';
import type { RecordedStory } from './story-fuzzer.ts';

async function checkStories(name: string): Promise<void> {
  const file = path.join(import.meta.dirname, 'recorded', `${name}.jsonl`);
  const server = await startQuorate(nodesFor([name]));
  const client = await connect(server.url);
  try {
    for (const [i, line] of fs.readFileSync(file, 'utf8').trimEnd().split('\n').entries()) {
      await startStory(client);
      for (const [text, outcome] of JSON.parse(line) as RecordedStory) {
        const answer = await answerTo(client, { text });
        if (!matchesRecord(answer, outcome)) expect(answer, `line ${i + 1}: ${text}`).toBe(outcome);
      }
    }
  } finally {
    client.close();
    await server.close();
  }
}

const NAMES = Object.keys(STORY_GENERATORS);

it.each(NAMES)('%s scenarios have the same outcomes as in PostgreSQL', (name) =>
  checkStories(name),
);

it.each(scaledSample(NAMES))(
  '%s scenarios have those outcomes with shrunk thresholds too',
  (name) => checkShrunk(name, () => checkStories(name)),
);
