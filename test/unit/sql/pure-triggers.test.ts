/** An upsert may compute its rows ahead only if no BEFORE trigger can reach a user's routine. */
import { beforeAll, expect, it, vi } from 'vitest';
import { must } from '../../../base/assert.ts';
import { TriggerRunner } from '../../../sql/session/routines/trigger-runner.ts';
import type { Session } from '../../../sql/session/session-api.ts';
import { CollectingSink } from '../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../support/sql-harness.ts';

let session: Session;

async function ask(text: string): Promise<string> {
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(text, sink);
  return sink.results.flatMap(({ rows }) => rows).join(' ');
}

beforeAll(async () => {
  session = await makeHarness().open();
  const drawing = `RETURNS int LANGUAGE plpgsql AS $$BEGIN RETURN nextval('public.s'); END$$`;
  await ask(`
    CREATE SEQUENCE s;
    CREATE SCHEMA other;
    CREATE FUNCTION abs(uuid) ${drawing};
    CREATE FUNCTION other.length(varchar) ${drawing};
    CREATE FUNCTION plus(uuid, int) ${drawing};
    CREATE OPERATOR + (LEFTARG = uuid, RIGHTARG = int, FUNCTION = plus);
    CREATE TYPE mood AS ENUM ('ok');
    CREATE FUNCTION number(mood) ${drawing};
    CREATE CAST (mood AS int) WITH FUNCTION number(mood);
    CREATE DOMAIN drawn AS int CHECK (plus(NULL, VALUE) > 0);
    CREATE TABLE t (id int PRIMARY KEY, n int, u uuid, m mood, v varchar);
    CREATE FUNCTION computed(t) ${drawing}`);
});

type Trigger = Partial<Record<'body' | 'options' | 'when', string>>;

/** Returns the verdict that an upsert gets. */
async function countsAsPure({
  body = 'NULL',
  options = '',
  when = 'true',
}: Trigger): Promise<boolean> {
  await ask(`
    CREATE OR REPLACE FUNCTION fired() RETURNS trigger LANGUAGE plpgsql ${options} AS 'BEGIN ${body}; RETURN NEW; END';
    CREATE OR REPLACE TRIGGER fired BEFORE INSERT ON t FOR EACH ROW WHEN (${when}) EXECUTE FUNCTION fired()`);
  let verdict: boolean | undefined;
  const spy = vi.spyOn(TriggerRunner.prototype, 'isPure');
  spy.mockImplementation(function* (this: TriggerRunner, table, trigger) {
    spy.mockRestore();
    return (verdict = yield* this.isPure(table, trigger));
  });
  await ask('INSERT INTO t (id) VALUES (1), (2) ON CONFLICT (id) DO NOTHING');
  return must(verdict);
}

it.each<[string, Trigger]>([
  ['an overload', { body: 'NEW.n := abs(NEW.u)' }],
  ['an operator', { body: 'NEW.n := NEW.u + 1' }],
  ['a cast', { body: 'NEW.n := NEW.m::int' }],
  ['a cast to a domain', { body: 'NEW.n := NEW.id::drawn' }],
  ['the domain of a variable', { body: 'DECLARE d drawn; BEGIN END' }],
  ['a record variable', { body: 'DECLARE r record := NEW; BEGIN NEW.n := abs(r.u); END' }],
  ['field notation', { body: 'NEW.n := (NEW).computed' }],
  ['its own search path', { body: 'NEW.n := length(NEW.v)', options: 'SET search_path = other' }],
  ['its condition', { when: 'abs(NEW.u) > 0' }],
])('finds a routine that a trigger calls through %s', async (_name, trigger) => {
  expect(await countsAsPure(trigger)).toBe(false);
});

it('accepts a built-in function whose name has other overloads', async () => {
  expect(await countsAsPure({ body: 'NEW.n := abs(NEW.id) + length(NEW.v)' })).toBe(true);
});
