/** Persists a node's copy of the membership record in `node.json`, until the node is removed from the cluster. */
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import type {
  NodeAddress,
  MembershipRecord,
} from '../../../../cluster/membership/membership-record.ts';
import type { Logger } from '../../../../base/env/env.ts';
import { NodeDisk } from '../../../../base/env/node/disk/node-disk.ts';
import type { PeerCertificates } from '../../../../base/env/node/peers/peer-tls.ts';
import type { NodeConfig } from '../../node/config.ts';
import { encodeConfig } from '../../node/config.ts';
import type { QuorateNode } from '../../node/quorate-node.ts';
import { queryMembers } from '../join/query-members.ts';
import { CONFIG_FILE, removalNotice, writeRemovedMarker } from '../directory/node-file.ts';

const POLL_MS = 1000;

export class SavedMembership {
  readonly #dir: string;
  readonly #disk: NodeDisk;
  readonly #log: Logger;
  #config: NodeConfig;
  #onRemoved: (() => void) | undefined;
  readonly whenRemoved = new Promise<'struck off'>((resolve) => {
    this.#onRemoved = () => resolve('struck off');
  });

  constructor(dir: string, config: NodeConfig, log: Logger) {
    this.#dir = dir;
    this.#disk = new NodeDisk(dir);
    this.#config = config;
    this.#log = log;
  }

  /** The node's configuration, including the newest membership record. */
  get config(): NodeConfig {
    return this.#config;
  }

  /** Saves a membership record durably. Calls must not overlap. */
  save(membership: MembershipRecord): Promise<void> {
    this.#config = { ...this.#config, roster: membership };
    return this.#disk.replace(CONFIG_FILE, Buffer.from(encodeConfig(this.#config)));
  }

  /** Records that this node was removed from the cluster, as reported by a membership record or by another member. */
  markRemoved(): void {
    if (this.#onRemoved === undefined) return;
    writeRemovedMarker(this.#dir);
    this.#log.warn({}, 'node: removed from the cluster');
    process.stdout.write(`quorate: ${removalNotice(this.#config.nodeId, this.#dir)}\n`);
    this.#onRemoved();
    this.#onRemoved = undefined;
  }

  /**
   * Polls `members` for the current membership record until the node is ready. A node that was down for a long time may
   * know none of the current members.
   */
  async catchUp(
    node: Pick<QuorateNode, 'isReady' | 'membership'>,
    members: readonly NodeAddress[],
    certificates: PeerCertificates | undefined,
  ): Promise<void> {
    while (members.length > 0) {
      await sleep(POLL_MS, undefined, { ref: false });
      if (node.isReady) return;
      const { isNetworkInsecure } = this.#config.settings;
      const { answers } = await queryMembers({ members, certificates, isNetworkInsecure });
      const own = answers.find(({ cluster }) => cluster.clusterId === this.#config.clusterId);
      if (own?.cluster.roster !== undefined) await node.membership.adopt(own.cluster.roster);
    }
  }
}
