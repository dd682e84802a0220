/** The roster as the process of a node keeps it: in `node.json`, up to the one that has no place for this node. */
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeAddress, Roster } from '../../cluster/membership/roster.ts';
import type { Logger } from '../env/env.ts';
import { NodeDisk } from '../env/node/node-disk.ts';
import type { PeerCertificates } from '../env/node/peer-tls.ts';
import type { NodeConfig } from '../node/config.ts';
import { encodeConfig } from '../node/config.ts';
import type { QuorateNode } from '../node/quorate-node.ts';
import { hearMembers } from './ask-members.ts';
import { CONFIG_FILE, farewell, noteStruckOff } from './node-file.ts';

const ASK_MS = 1000;

export class KnownRoster {
  readonly #dir: string;
  readonly #log: Logger;
  #config: NodeConfig;
  #onStruckOff: (() => void) | undefined;
  readonly struckOff = new Promise<'struck off'>((resolve) => {
    this.#onStruckOff = () => resolve('struck off');
  });

  constructor(dir: string, config: NodeConfig, log: Logger) {
    this.#dir = dir;
    this.#config = config;
    this.#log = log;
  }

  /** With the newest roster. */
  get config(): NodeConfig {
    return this.#config;
  }

  /** One after the other. */
  save(roster: Roster): Promise<void> {
    this.#config = { ...this.#config, roster };
    return new NodeDisk(this.#dir).replace(CONFIG_FILE, Buffer.from(encodeConfig(this.#config)));
  }

  /** A roster has said so, or a member. */
  strikeOff(): void {
    if (this.#onStruckOff === undefined) return;
    noteStruckOff(this.#dir);
    this.#log.warn({}, 'node: has been struck off');
    process.stdout.write(`quorate: ${farewell(this.#config.nodeId, this.#dir)}\n`);
    this.#onStruckOff();
    this.#onStruckOff = undefined;
  }

  /** Until it serves: a node that has been away for long may know none of today's members. */
  async catchUp(
    node: Pick<QuorateNode, 'isReady' | 'roster'>,
    members: readonly NodeAddress[],
    certificates: PeerCertificates | undefined,
  ): Promise<void> {
    while (members.length > 0) {
      await sleep(ASK_MS, undefined, { ref: false });
      if (node.isReady) return;
      const { answers } = await hearMembers({ members, certificates });
      const own = answers.find(({ cluster }) => cluster.clusterId === this.#config.clusterId);
      if (own?.cluster.roster !== undefined) await node.roster.adopt(own.cluster.roster);
    }
  }
}
