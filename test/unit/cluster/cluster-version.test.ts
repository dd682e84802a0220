/** Tests when the cluster version rises. */
import { expect, it } from 'vitest';
import { ClusterVersion } from '../../../cluster/membership/cluster-version.ts';
import { bootstrapMembership } from '../../../cluster/membership/membership-record.ts';
import { nodeId } from '../../../base/ids.ts';
import { PREVIOUS_VERSION as OLD, RELEASE_VERSION as NEW } from '../../../base/version.ts';

const [B, C] = [nodeId(2), nodeId(3)];
const runs = (release: number, record = 0, cluster = OLD) => ({ release, cluster, record });

function start(stored?: number) {
  const founders = [1, 2, 3].map((id) => ({ id, host: 'h', peerPort: id }));
  const membership = { current: bootstrapMembership(founders), peers: [B, C] };
  const epochs = new Map([[B, 1]]);
  const version = new ClusterVersion(membership, (peer) => epochs.get(peer), stored);
  return { membership, version, epochs };
}

it('does not rise to this release without a finalization', () => {
  const { version } = start();
  for (const peer of [B, C]) version.note(peer, runs(NEW));
  expect(version.current).toBe(OLD);
});

it('assumes that a restarted peer has returned to the previous release, until it announces itself', () => {
  const { version, epochs } = start(OLD);
  version.note(B, runs(NEW));
  expect([version.of(B), version.releaseOf(B)]).toEqual([NEW, NEW]);
  epochs.set(B, 2);
  expect([version.of(B), version.releaseOf(B)]).toEqual([OLD, undefined]);
  version.note(B, runs(OLD));
  expect([version.of(B), version.releaseOf(B)]).toEqual([OLD, OLD]);
});

it('stays below the oldest peer version in an old directory, until the upgrade is finalized', () => {
  const { membership, version } = start(OLD - 1);
  membership.current = { ...membership.current, version: 1, clusterVersion: OLD - 1 };
  version.note(B, runs(NEW, 1, OLD - 1));
  expect(version.own.cluster).toBe(OLD - 1);
});

it('is learned from a peer or from the record, and never falls', () => {
  const informed = start();
  informed.version.note(B, runs(NEW, 0, NEW));
  informed.version.note(C, runs(OLD));
  const joined = start();
  joined.membership.current = { ...joined.membership.current, version: 1, clusterVersion: NEW };
  expect([informed, joined, start(NEW)].map(({ version }) => version.current)).toEqual([
    NEW,
    NEW,
    NEW,
  ]);
});

it('starts at the lowest release among the nodes that bootstrap', () => {
  const versions = [NEW, OLD].map((release) => {
    const { version } = start();
    version.note(B, runs(release));
    version.bootstrap();
    return version.current;
  });
  expect(versions).toEqual([NEW, OLD]);
});
