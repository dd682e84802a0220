/** Checks the rules by which `cost.test.ts` compares counts with the last release. */
import { expect, it } from 'vitest';
import { problemsBeside } from '../support/cost-counts.ts';

const RELEASE = { counts: { 'order bytes': 1000 } };

it.each([
  [500, undefined, undefined],
  [1030, undefined, undefined],
  [1031, undefined, 'remove the cause'],
  [1050, 6, undefined],
  [1061, 6, 'remove the cause'],
  [1029, 4, undefined],
  [1016, 4, undefined],
  [1015, 4, 'delete its allowance'],
  [1050, 9, undefined],
  [1049, 9, 'lower its allowance'],
])('judges %i against 1000, with an allowance of %s percent', (count, percent, problem) => {
  const allowances =
    percent === undefined ? {} : { 'order bytes': { percent, reason: 'a new check' } };
  const problems = problemsBeside(RELEASE, { counts: { 'order bytes': count } }, allowances);
  expect(problems).toEqual(problem === undefined ? [] : [expect.stringContaining(problem)]);
});

it.each([
  [1025, 4, 'delete its allowance'],
  [1050, 9, 'lower its allowance'],
])('allows less noise in %i calls, with an allowance of %i percent', (count, percent, problem) => {
  const calls = (n: number) => ({ counts: { 'order calls': n } });
  const allowances = { 'order calls': { percent, reason: 'a new check' } };
  expect(problemsBeside(calls(1000), calls(count), allowances)).toEqual([
    expect.stringContaining(problem),
  ]);
});

it('refuses an allowance without a reason or a count', () => {
  const allowances = {
    'order bytes': { percent: 6, reason: '' },
    'gone calls': { percent: 6, reason: 'old' },
  };
  expect(problemsBeside(RELEASE, { counts: { 'order bytes': 1050 } }, allowances)).toEqual([
    expect.stringContaining('"gone calls" is not measured'),
    expect.stringContaining('give its allowance a reason'),
  ]);
});

it('refuses a count that the release lacks', () => {
  expect(() => problemsBeside(RELEASE, { counts: { 'order calls': 1 } }, {})).toThrow(
    'has not been recorded',
  );
});
