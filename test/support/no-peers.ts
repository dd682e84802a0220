/** The peers of a node that is alone. */
import type { KvPeers } from '../../base/kv/peer-question.ts';

export const NO_PEERS: KvPeers = {
  askPeer: () => Promise.resolve(undefined),
  askPeers: () => Promise.resolve([]),
  onQuestion: () => undefined,
};
