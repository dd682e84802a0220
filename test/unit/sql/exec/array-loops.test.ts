/** Checks that PL/pgSQL loops do not copy an array that they fill, and that no other value changes with it. */
import { beforeAll, expect, it } from 'vitest';
import { stepsDone } from '../../../../base/work-budget.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../../support/sql-harness.ts';

let session: Session;

beforeAll(async () => {
  session = await sessionWith(virtualEnv(new VirtualTime()), {});
  await linesOf(
    session,
    `CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE log (n int, list int[]);
     CREATE FUNCTION same(anyelement) RETURNS anyelement LANGUAGE plpgsql AS 'BEGIN RETURN $1; END'`,
  );
});

function run(body: string): Promise<readonly string[]> {
  return linesOf(
    session,
    `CREATE OR REPLACE FUNCTION f() RETURNS text LANGUAGE plpgsql AS $$
     DECLARE a int[] := '{1}'; b int[]; x int; c refcursor; BEGIN ${body}; END $$; SELECT f()`,
  );
}

it.each([
  'SELECT id INTO x FROM t; a := a || x',
  'a := array_append(a, i); PERFORM FROM t WHERE id = a[i] AND cardinality(a) > 0',
  'a := array_cat(a, ARRAY[i, i]); INSERT INTO log VALUES (a[array_upper(a, 1)])',
  'a := a || i || i',
  'a[i] := same(a[i + 1])',
  'a[i] := (SELECT id FROM t)',
  'FOR x IN SELECT id FROM t WHERE id = a[i] LOOP a := a || x; END LOOP',
  'OPEN c FOR TABLE t; FETCH c INTO x; CLOSE c; a := a || x',
])('does not copy the array in each iteration: %s', async (step) => {
  const stepsOf = async (count: number): Promise<number> => {
    const before = stepsDone();
    await run(
      `a := array_fill(1, '{10000}'); FOR i IN 1..${count} LOOP ${step}; END LOOP; RETURN ''`,
    );
    return stepsDone() - before;
  };
  expect(await stepsOf(50)).toBeLessThan(2 * (await stepsOf(1)));
});

it.each([
  ['SELECT a INTO b WHERE a[1] = 1; a[1] := 7', '{7,2} {1,2}'],
  ['b := same(a); a[1] := 7', '{7,2} {1,2}'],
  ['b := b || a; a[1] := 7', '{7,2} {1,2}'],
  ['b := a[:]; a[1] := 7', '{7,2} {1,2}'],
  ["a := a || a; a := a || '{}'::int[]; a := a || b; a[7] := 7", '{1,2,1,2,NULL,NULL,7} '],
  ["a := a || '{{3,4}}'::int[]; a[1][2] := 6; b := a; a[2][1] := 7", '{{1,6},{7,4}} {{1,6},{3,4}}'],
  ['OPEN c FOR SELECT a; a[1] := 7; FETCH c INTO b', '{7,2} {1,2}'],
  [
    `FOR i IN 1..9 LOOP a[1] := i; INSERT INTO log VALUES (-i, a); END LOOP;
     b := ARRAY(SELECT list[1] FROM log WHERE n < 0 ORDER BY n)`,
    '{9,2} {9,8,7,6,5,4,3,2,1}',
  ],
  ...['a[1] := 7', 'IF a[3] IS NULL THEN a := a || 3; END IF'].map((change) => [
    `FOR x IN SELECT CASE WHEN g > 2999 THEN a[1] + cardinality(a) END FROM generate_series(1, 3000) g
     LOOP ${change}; END LOOP; a := ARRAY[x]`,
    '{3} ',
  ]),
])('keeps other values unchanged: %s', async (steps, expected) => {
  expect(await run(`a := a || 2; ${steps}; RETURN concat(a, ' ', b)`)).toEqual([expected]);
});
