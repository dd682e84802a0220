/** Tests when the cluster version rises. */
import { expect, it } from 'vitest';
import { ClusterVersion } from '../../../cluster/membership/cluster-version.ts';
import { bootstrapMembership } from '../../../cluster/membership/membership-record.ts';
import { nodeId } from '../../../base/ids.ts';

const [B, C] = [nodeId(2), nodeId(3)];
const runs = (release: number, record = 0, cluster = 4) => ({ release, cluster, record });

function start(stored?: number) {
  const founders = [1, 2, 3].map((id) => ({ id, host: 'h', peerPort: id }));
  const membership = { current: bootstrapMembership(founders), peers: [B, C] };
  const epochs = new Map([[B, 1]]);
  const version = new ClusterVersion(membership, (peer) => epochs.get(peer), stored);
  const advanced = (): number => {
    version.advance();
    return version.current;
  };
  return { membership, version, advanced, epochs };
}

it('is the lowest release of any member', () => {
  const { version, advanced } = start();
  version.note(B, runs(5));
  expect([advanced(), version.of(B), version.of(C)]).toEqual([4, 5, 4]);
  version.note(C, runs(4));
  expect(advanced()).toBe(4);
  version.note(C, runs(5));
  expect(advanced()).toBe(5);
});

it('does not rise to this release without a finalization', () => {
  const { version, advanced } = start();
  for (const peer of [B, C]) version.note(peer, runs(6));
  expect(advanced()).toBe(5);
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

it('is announced as 4 at least, so that peers of version 4 refuse older members', () => {
  const { membership, version } = start(2);
  membership.current = { ...membership.current, version: 1, clusterVersion: 3 };
  version.note(B, runs(4, 1, 3));
  expect(version.own.cluster).toBe(4);
});

it('is held back by a silent member, until it is removed', () => {
  const { membership, version, advanced } = start();
  version.note(B, runs(5));
  expect(advanced()).toBe(4);
  membership.peers = [B];
  expect(advanced()).toBe(5);
});

it('waits for a newer record, which may list an older node', () => {
  const { membership, version, advanced } = start(4);
  version.note(B, runs(5));
  version.note(C, runs(5, 1));
  expect(advanced()).toBe(4);
  membership.current = { ...membership.current, version: 1 };
  membership.peers = [B, C, nodeId(4)];
  expect(advanced()).toBe(4);
  version.note(nodeId(4), runs(5, 1));
  expect(advanced()).toBe(5);
});

it('is learned from a peer or from the record, and never falls', () => {
  const informed = start();
  informed.version.note(B, runs(5, 0, 5));
  informed.version.note(C, runs(4));
  const joined = start();
  joined.membership.current = { ...joined.membership.current, version: 1, clusterVersion: 5 };
  expect([informed.advanced(), joined.advanced(), start(5).advanced()]).toEqual([5, 5, 5]);
});

it('starts at the lowest release among the nodes that bootstrap', () => {
  const versions = [6, 5, 4].map((release) => {
    const { version } = start();
    version.note(B, runs(release));
    version.bootstrap();
    return version.current;
  });
  expect(versions).toEqual([6, 5, 4]);
});
