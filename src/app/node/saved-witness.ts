/** Keeps the memory of the node's advisory lock witness in the member record, which knows when it is outdated. */
import type { NodeId } from '../../../base/ids.ts';
import { isQuorum } from '../../../cluster/clock/acceptors.ts';
import type { QuorumClock } from '../../../cluster/clock/quorum-clock.ts';
import type { WitnessStorage } from '../../../cluster/gateway/locks/witness-storage.ts';
import type { Membership } from './membership.ts';

export function witnessStorageOf(
  self: NodeId,
  membership: Membership,
  clock: QuorumClock,
): WitnessStorage {
  return {
    verified: () =>
      isQuorum(clock.acceptors, (node) => node === self || membership.accepts(node))
        ? membership.savedWitness
        : undefined,
    save: (memory) => membership.saveWitness(memory),
    async keep() {
      const memory = membership.savedWitness;
      if (memory !== undefined) await membership.saveWitness(memory);
    },
  };
}
