/**
 * Grants leases on claims, at the leader of the catalog's range (TXN-51). Each grant or renewal is a key lease of its
 * own. When a write waits for one, the leader revokes it, and releases it once the holder has replied. If the holder is
 * silent, the lease expires.
 */
import type { NodeId } from '../../base/ids.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { ignoreKvError } from '../../base/kv/kv-errors.ts';
import type { Key } from '../../base/span.ts';
import type { Claim } from './sequence-claims.ts';
import { checkClaim, keysToLease } from './sequence-claims.ts';
import type { LeaseAnswer, LeaseQuestion } from './sequence-questions.ts';
import { SEQUENCE_QUESTIONS } from './sequence-questions.ts';
import { threshold } from '../../base/thresholds.ts';

/** A claim that is renewed has three or four grants at a time. */
const GRANTS_MAX = threshold('sequence-grantor.GRANTS_MAX', 16_384, 1);

export class SequenceGrantor {
  readonly #kv: KvClient;
  readonly #revokeHere: (key: Key) => true;
  readonly #signal = new AbortController().signal;
  #grants = 0;

  constructor(kv: KvClient, revokeHere: (key: Key) => true) {
    this.#kv = kv;
    this.#revokeHere = revokeHere;
  }

  answer({ holder, claims }: LeaseQuestion): Promise<readonly LeaseAnswer[]> {
    return Promise.all(claims.map((claim) => this.#grant(holder, claim)));
  }

  async #grant(holder: NodeId, claim: Claim): Promise<LeaseAnswer> {
    const { key } = claim;
    if (this.#grants >= GRANTS_MAX.value) return 'refused';
    const lease = this.#kv.leaseKeys(keysToLease(claim), () => {
      void this.#revoke(holder, key).then((isRevoked) => isRevoked && lease?.release());
    });
    if (lease === undefined) return 'refused';
    this.#grants++;
    void lease.ended.then(() => this.#grants--);
    try {
      // The read follows the grant, so no write can come between them.
      if (await checkClaim(this.#kv, claim, this.#signal)) return lease.durationMs;
    } catch (error) {
      ignoreKvError(error);
    }
    lease.release();
    return 'refused';
  }

  async #revoke(holder: NodeId, key: Key): Promise<boolean> {
    if (holder === this.#kv.nodeId) return this.#revokeHere(key);
    return (await this.#kv.peers.askPeer(holder, SEQUENCE_QUESTIONS.revoke, { key })) === true;
  }
}
