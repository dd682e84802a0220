/** Tests when the cluster version rises. */
import { expect, it } from 'vitest';
import { ClusterVersion } from '../../../cluster/membership/cluster-version.ts';
import { bootstrapMembership } from '../../../cluster/membership/membership-record.ts';
import { nodeId } from '../../../base/ids.ts';

const [B, C] = [nodeId(2), nodeId(3)];
const runs = (release: number, record = 0, cluster = 5) => ({ release, cluster, record });

function start(stored?: number) {
  const founders = [1, 2, 3].map((id) => ({ id, host: 'h', peerPort: id }));
  const membership = { current: bootstrapMembership(founders), peers: [B, C] };
  const epochs = new Map([[B, 1]]);
  const version = new ClusterVersion(membership, (peer) => epochs.get(peer), stored);
  return { membership, version, epochs };
}

it('does not rise to this release without a finalization', () => {
  const { version } = start();
  for (const peer of [B, C]) version.note(peer, runs(6));
  expect(version.current).toBe(5);
});

it('assumes that a restarted peer has returned to the previous release, until it announces itself', () => {
  const { version, epochs } = start(5);
  version.note(B, runs(6));
  expect([version.of(B), version.releaseOf(B)]).toEqual([6, 6]);
  epochs.set(B, 2);
  expect([version.of(B), version.releaseOf(B)]).toEqual([5, undefined]);
  version.note(B, runs(5));
  expect([version.of(B), version.releaseOf(B)]).toEqual([5, 5]);
});

it('is announced as 5 at least, so that peers of version 5 refuse older members', () => {
  const { membership, version } = start(4);
  membership.current = { ...membership.current, version: 1, clusterVersion: 4 };
  version.note(B, runs(5, 1, 4));
  expect(version.own.cluster).toBe(5);
});

it('is learned from a peer or from the record, and never falls', () => {
  const informed = start();
  informed.version.note(B, runs(6, 0, 6));
  informed.version.note(C, runs(5));
  const joined = start();
  joined.membership.current = { ...joined.membership.current, version: 1, clusterVersion: 6 };
  expect([informed, joined, start(6)].map(({ version }) => version.current)).toEqual([6, 6, 6]);
});

it('starts at the lowest release among the nodes that bootstrap', () => {
  const versions = [6, 5].map((release) => {
    const { version } = start();
    version.note(B, runs(release));
    version.bootstrap();
    return version.current;
  });
  expect(versions).toEqual([6, 5]);
});
