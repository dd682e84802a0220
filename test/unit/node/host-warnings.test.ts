/** Tests the warnings about what a cluster would lose if one host failed. */
import { describe, expect, it } from 'vitest';
import { acceptorsOf } from '../../../cluster/clock/acceptors.ts';
import { hostWarnings } from '../../../src/app/node/host-warnings.ts';

/** `hosts` has one letter per member, which names the member's host. */
function warnings(hosts: string): readonly string[] {
  return hostWarnings(hosts.split('').map((host, i) => ({ id: i + 1, host, peerPort: 7000 + i })));
}

const VOTERS = 'of the voters of every range are on';
const STOPS = 'the cluster becomes unavailable if that host fails';

describe('hosts', () => {
  it.each(['a', 'aaa', 'abc', 'abcab', 'abcabc', 'abcabca'])(
    '%s: no warning if any host may fail, or there is only one host',
    (hosts) => {
      expect(warnings(hosts)).toEqual([]);
    },
  );

  it.each([
    ['ab', [`1 ${VOTERS} a: ${STOPS}`, `1 ${VOTERS} b: ${STOPS}`]],
    ['aab', [`2 ${VOTERS} a: ${STOPS}`]],
    ['abab', [`2 ${VOTERS} a: ${STOPS}`, `2 ${VOTERS} b: ${STOPS}`]],
    ['aabbcca', []],
    ['aaabbcc', []],
    ['aaabbc', [`3 ${VOTERS} a: ${STOPS}`]],
  ])('%s', (hosts, expected) => {
    expect(warnings(hosts)).toEqual(expected);
  });

  it('have an odd number of quorum clock acceptors, so that any minority may be down', () => {
    const counts = [1, 2, 3, 4, 5, 6, 7].map((n) => acceptorsOf(Array.from({ length: n })).length);
    expect(counts).toEqual([1, 1, 3, 3, 5, 5, 7]);
  });
});
