/** Tests when the cluster version rises. */
import { expect, it } from 'vitest';
import { ClusterVersion } from '../../../cluster/membership/cluster-version.ts';
import { bootstrapMembership } from '../../../cluster/membership/membership-record.ts';
import { nodeId } from '../../../base/ids.ts';

const [B, C] = [nodeId(2), nodeId(3)];
const VERSION_3 = { knowsRosters: true };
const version4 = (record = 0, cluster = 2) => ({ versions: { release: 4, cluster, record } });

function start(stored?: number) {
  const founders = [1, 2, 3].map((id) => ({ id, host: 'h', peerPort: id }));
  const membership = { current: bootstrapMembership(founders), peers: [B, C] };
  const version = new ClusterVersion(membership, stored);
  const advanced = (): number => {
    version.advance();
    return version.current;
  };
  return { membership, version, advanced };
}

it('is the lowest release of any member', () => {
  const { version, advanced } = start();
  version.note(B, version4());
  expect([advanced(), version.of(B), version.of(C)]).toEqual([2, 4, 2]);
  version.note(C, {});
  expect(advanced()).toBe(2);
  version.note(C, VERSION_3);
  expect(advanced()).toBe(3);
  version.note(C, version4());
  expect(advanced()).toBe(4);
});

it('counts a silent member as version 3 once the record has changed, until it is removed', () => {
  const { membership, version, advanced } = start();
  membership.current = { ...membership.current, version: 1 };
  version.note(B, version4(1));
  expect(advanced()).toBe(3);
  membership.peers = [B];
  expect(advanced()).toBe(4);
});

it('waits for a newer record, which may list an older node', () => {
  const { membership, version, advanced } = start(3);
  version.note(B, version4());
  version.note(C, version4(1));
  expect(advanced()).toBe(3);
  membership.current = { ...membership.current, version: 1 };
  membership.peers = [B, C, nodeId(4)];
  expect(advanced()).toBe(3);
  version.note(nodeId(4), version4(1));
  expect(advanced()).toBe(4);
});

it('is learned from a peer or from the record, and never falls', () => {
  const told = start();
  told.version.note(B, version4(0, 4));
  told.version.note(C, VERSION_3);
  const joined = start();
  joined.membership.current = { ...joined.membership.current, version: 1, clusterVersion: 4 };
  expect([told.advanced(), joined.advanced(), start(4).advanced()]).toEqual([4, 4, 4]);
});

it('starts at the lowest release among the nodes that bootstrap', () => {
  const versions = [version4(), VERSION_3].map((announced) => {
    const { version } = start();
    version.note(B, announced);
    version.bootstrap();
    return version.current;
  });
  expect(versions).toEqual([4, 3]);
});
