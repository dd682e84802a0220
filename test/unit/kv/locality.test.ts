/** Tests the parsing of node localities, and which nodes a locality constraint matches. */
import { expect, it } from 'vitest';
import { isWithin, readLocality } from '../../../base/kv/locality.ts';

it('is a list of labels from the largest scope to the smallest', () => {
  expect(readLocality('region=eu')).toEqual({ locality: 'region=eu' });
  expect(readLocality(' region=eu-west-1, zone=1a ')).toEqual({
    locality: 'region=eu-west-1,zone=1a',
  });
});

it.each([
  ['', '"" is not NAME=VALUE, such as region=eu'],
  ['eu', '"eu" is not NAME=VALUE'],
  ['region=eu,', '"" is not NAME=VALUE'],
  ['region=', '"region=" is not NAME=VALUE'],
  ['region=eu west', '"region=eu west" is not NAME=VALUE'],
  ['region=eu,region=us', 'the label "region" is given more than once'],
  ['node=2', 'the label name "node" is reserved for the node id'],
  ['a=1,b=1,c=1,d=1,e=1,f=1,g=1,h=1,i=1', 'there are more than 8 labels'],
])('rejects "%s"', (text, problem) => {
  expect(readLocality(text)).toEqual({ problem: expect.stringContaining(problem) as string });
});

it.each([
  ['region=eu,zone=a', 'region=eu', true],
  ['region=eu,zone=a', 'region=eu,zone=a', true],
  ['region=eu,zone=a', 'region=eu,zone=b', false],
  ['region=eu,zone=a', 'zone=a', false],
  ['region=eu', 'region=eu,zone=a', false],
  ['region=europe', 'region=eu', false],
  [undefined, 'region=eu', false],
])('%s is within %s: %s', (locality, place, expected) => {
  expect(isWithin(locality, place)).toBe(expected);
});
