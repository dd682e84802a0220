/** Puts a simulated cluster into the last step of an upgrade. */
import { decodeCheckedJson } from '../../src/app/node/checked-json.ts';
import type { MemberRecord } from '../../src/app/node/member-record.ts';
import { writeRecord } from '../../src/app/node/member-record.ts';
import { StateMark } from '../../storage/engine/state-mark.ts';
import { OLDEST_PEER_VERSION } from '../../base/version.ts';
import type { EmbeddedCluster } from '../../src/app/sim/cluster.ts';

export async function markOf(cluster: EmbeddedCluster, id: number): Promise<StateMark> {
  const mark = new StateMark(cluster.at(id).disk);
  await mark.read();
  return mark;
}

/** Restarts all nodes as if they had just been upgraded. Node 3 holds back the finalization. */
export async function holdUpgrade(cluster: EmbeddedCluster): Promise<void> {
  for (const { id } of cluster.machines) cluster.crash(id);
  for (const { id, disk } of cluster.machines) {
    const record = decodeCheckedJson(String(await disk.readAll('member.json'))) as MemberRecord;
    await writeRecord(disk, { ...record, clusterVersion: OLDEST_PEER_VERSION });
    await (await markOf(cluster, id)).setVersion(OLDEST_PEER_VERSION);
  }
  cluster.at(3).settings = { autoFinalize: false };
  await cluster.start();
}
