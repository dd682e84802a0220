/** An upsert may compute its rows ahead only if no BEFORE trigger can reach a user's routine. */
import { beforeAll, expect, it } from 'vitest';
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
    CREATE TABLE t (id int PRIMARY KEY, position int DEFAULT nextval('s'), n int, u uuid, m mood, v varchar);
    CREATE FUNCTION computed(t) ${drawing}`);
});

it.each<[string, { body?: string; options?: string; when?: string }]>([
  ['an overload', { body: 'NEW.n := abs(NEW.u)' }],
  ['an operator', { body: 'NEW.n := NEW.u + 1' }],
  ['a cast', { body: 'NEW.n := NEW.m::int' }],
  ['a cast to a domain', { body: 'NEW.n := NEW.id::drawn' }],
  ['the domain of a variable', { body: 'DECLARE d drawn; BEGIN END' }],
  ['a record variable', { body: 'DECLARE r record := NEW; BEGIN NEW.n := abs(r.u); END' }],
  ['field notation', { body: 'NEW.n := (NEW).computed' }],
  ['its own search path', { body: 'NEW.n := length(NEW.v)', options: 'SET search_path = other' }],
  ['its condition', { when: 'abs(NEW.u) > 0' }],
])(
  'alternates with the defaults if a trigger calls a routine through %s',
  async (_name, trigger) => {
    const { body = 'NULL', options = '', when = 'true' } = trigger;
    await ask(`
    CREATE OR REPLACE FUNCTION fired() RETURNS trigger LANGUAGE plpgsql ${options} AS 'BEGIN ${body}; RETURN NEW; END';
    CREATE OR REPLACE TRIGGER fired BEFORE INSERT ON t FOR EACH ROW WHEN (${when}) EXECUTE FUNCTION fired()`);
    await ask("DELETE FROM t; SELECT setval('s', 1, false)");
    const upsert =
      'INSERT INTO t (id) SELECT generate_series(1, 4) ON CONFLICT (id) DO NOTHING RETURNING position';
    expect(await ask(upsert)).toBe('1 3 5 7');
  },
);
