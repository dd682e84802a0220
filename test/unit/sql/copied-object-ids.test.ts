/** Checks that a database copy, whose objects get new OIDs, never keeps a value that names an object of its template. */
import { expect, it } from 'vitest';
import { linesOf, makeHarness } from '../../support/sql-harness.ts';

/** Returns the value as a copy of its database prints it. */
async function copied(setup: string, value: string): Promise<string[]> {
  const harness = makeHarness();
  const admin = await harness.open();
  await linesOf(admin, 'CREATE DATABASE a');
  const template = await harness.open(undefined, 'a');
  await linesOf(template, `${setup}; CREATE TABLE t AS SELECT ${value}`);
  template.close();
  await linesOf(admin, 'CREATE DATABASE b TEMPLATE a');
  return linesOf(await harness.open(undefined, 'b'), 'TABLE t');
}

const OPERATOR = 'CREATE OPERATOR ### (leftarg = int, rightarg = int, function = f)';
const FUNCTION = 'CREATE FUNCTION f(int, int) RETURNS int RETURN 1';

it.each([
  ['CREATE TEXT SEARCH CONFIGURATION c (COPY = english)', "'c'::regconfig"],
  ['CREATE TEXT SEARCH DICTIONARY d (TEMPLATE = simple)', "'{d}'::regdictionary[]"],
  [`${FUNCTION}; ${OPERATOR}`, "'###'::regoper"],
  [`${FUNCTION}; ${OPERATOR}`, "'###(int, int)'::regoperator"],
])('refuses a template after %s, with the value %s', async (setup, value) => {
  await expect(copied(setup, value)).rejects.toThrow(/contains OIDs/);
});

it('keeps the values that mean the same in the copy', async () => {
  const value = "'s'::regnamespace, 'german'::regconfig";
  expect(await copied('CREATE SCHEMA s', value)).toEqual([expect.stringMatching(/^s\W+german$/)]);
});
