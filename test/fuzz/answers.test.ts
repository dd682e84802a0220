/**
 * Replays random statements and compares the results with answers recorded from PostgreSQL 15. To record them, run `npm
 * run fuzz:pg -- --record test/fuzz/answers.jsonl`.
 */
import fs from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expect, it } from 'vitest';
import { startLocalServer } from '../support/local-server.ts';
import { checkShrunk } from '../support/shrunk-runs.ts';
import { answerTo, answersTo, connect } from './answer.ts';
import type { Recorded } from './recorder.ts';

const FILE = path.join(import.meta.dirname, 'answers.jsonl');

async function checkAnswers(): Promise<void> {
  const server = await startLocalServer();
  const client = await connect(`postgres://127.0.0.1:${server.port}/postgres`);
  const lines = fs.readFileSync(FILE, 'utf8').trimEnd().split('\n');
  const wrong: string[] = [];
  for (const line of lines) {
    const recorded = JSON.parse(line) as Recorded;
    const isScene = 'scene' in recorded;
    const given = isScene
      ? await answersTo(client, recorded.scene)
      : [await answerTo(client, recorded)];
    const right = isScene ? recorded.answers : [recorded.answer];
    if (!isDeepStrictEqual(given, right)) wrong.push(`${line}\n${JSON.stringify(given)}`);
  }
  client.close();
  await server.close();
  expect(lines.length).toBeGreaterThan(500);
  expect(wrong).toEqual([]);
}

it('returns the results recorded from PostgreSQL', checkAnswers);

it('returns them with shrunk thresholds too', () => checkShrunk('recorded answers', checkAnswers));
