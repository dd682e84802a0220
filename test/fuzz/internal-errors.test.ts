/** Checks that no fuzzer excuses an XX000. A second Quorate stands for PostgreSQL, so that both can return it. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Client } from './answer.ts';
import { answerTo, connect } from './answer.ts';
import { Comparison, isSame, refusalIn } from './comparison.ts';
import { intendedDifference } from './intended.ts';
import { InternalErrors } from './internal-errors.ts';
import { checkAnswers } from './parsers/wire-targets.ts';
import { orRefused } from './parsers/target.ts';
import type { Quorate } from './quorate.ts';
import { startQuorate } from './quorate.ts';
import { intendedInStory } from './stories/intended.ts';
import { startStory } from './stories/play.ts';
import { StoryFuzzer } from './stories/story-fuzzer.ts';

const RAISE = "raise 'broken' using errcode = 'XX000'";
const BROKEN = `do $$ begin ${RAISE}; end $$`;
const ANSWER = 'ERROR XX000 broken';

let servers: Quorate[];
let ours: Client;
let theirs: Client;

beforeAll(async () => {
  const [one, other] = [await startQuorate(0), await startQuorate(0)];
  servers = [one, other];
  [ours, theirs] = [await connect(one.url), await connect(other.url)];
});

afterAll(async () => {
  for (const client of [ours, theirs]) client.close();
  for (const server of servers) await server.close();
});

function watched(): { errors: InternalErrors; client: Client; printed: string[] } {
  const printed: string[] = [];
  const errors = new InternalErrors((line) => printed.push(line));
  return { errors, client: errors.watchClient(ours), printed };
}

it('the same XX000 on both servers is a difference', async () => {
  const compared = await new Comparison(ours, theirs).ask({ text: BROKEN });
  expect([compared.ours, compared.theirs]).toEqual([ANSWER, ANSWER]);
  expect(isSame(compared)).toBe(false);

  const fuzzer = new StoryFuzzer({ ours, theirs }, () => undefined, 0);
  const recorded = await fuzzer.run({ setup: [BROKEN], statements: [], contents: [] }, '');
  expect([recorded, fuzzer.counts.different]).toEqual([undefined, 1]);
});

it.each([
  ['select age(t)', 'age\n294247 years'],
  ['select 1', ANSWER],
  ['select 1', 'ERROR 57014 canceling statement due to statement timeout'],
  ['select $1', 'ERROR 42P18 could not determine data type of parameter $1'],
  ["select 'null'::jsonb::int", 'ERROR 22023 cannot cast jsonb null to type integer'],
  ['alter domain d add check (true)', 'ERROR 0A000 cannot alter type "d"'],
])('an XX000 of "%s" is not excused if PostgreSQL answers %j', (text, answer) => {
  const compared = { text, ours: ANSWER, theirs: answer };
  expect(refusalIn(compared)).toBeUndefined();
  expect(intendedDifference(ANSWER, answer, text)).toBeUndefined();
  expect(intendedInStory(compared)).toBeUndefined();
});

it('counts an XX000 that only a smaller variant of a story causes', async () => {
  const { errors, client, printed } = watched();
  const fuzzer = new StoryFuzzer({ ours: client, theirs }, () => undefined, 20);
  await theirs.query('create table public.only_theirs ()');
  const statements = [
    'create table t (a int)',
    `do $$ begin if to_regclass('t') is null then ${RAISE}; end if; perform from public.only_theirs; end $$`,
  ];
  await fuzzer.run({ setup: [], statements, contents: [] }, '');
  expect(errors.count).toBeGreaterThan(0);
  expect(printed).toEqual([`-- XX000 (error: broken) in: ${statements[1] ?? ''}`]);
});

it('counts an XX000 of each kind of request, and no other error', async () => {
  const { errors, client } = watched();
  await startStory(client);
  await answerTo(client, { text: 'select 1 / 0' });
  expect(errors.count).toBe(0);
  await answerTo(client, { text: BROKEN });
  await answerTo(client, { text: BROKEN, values: [] });
  await answerTo(client, { text: BROKEN, copy: '' });
  expect(errors.count).toBe(3);

  const sql = errors.watchSql(async (text) => (await ours.query(text))[0]?.rows ?? []);
  await expect(sql(BROKEN)).rejects.toThrow('broken');
  const crashing = errors.watchSql(() => Promise.reject(new TypeError('not a function')));
  await expect(crashing('select 1')).rejects.toThrow(TypeError);
  expect(errors.count).toBe(5);
});

it('the parser fuzzers do not take an XX000 for a refusal', async () => {
  await expect(orRefused(ours.query(BROKEN))).rejects.toThrow('broken');
  const body = Buffer.from('SERROR\0CXX000\0Mbroken\0\0');
  expect(() => checkAnswers([{ type: 'E', body }])).toThrow('XX000: broken');
});
