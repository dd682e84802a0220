/**
 * The leases that this node has on its claims (TXN-51, sequence-claims.ts). With a lease, the node hands out values
 * without a message. One periodic request renews all leases that were used recently.
 *
 * A revocation deletes the lease's entry. A reply updates only the entries for which it was requested, so a grant that
 * arrives after its revocation has no effect.
 */
import type { KvClient } from '../../base/kv/kv-client.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key } from '../../base/span.ts';
import type { SessionEnv, SessionTimer } from '../exec/session-env.ts';
import type { ClockReadings } from './lease-time.ts';
import { readClocks, timeLeftMs } from './lease-time.ts';
import type { Claim } from './sequence-claims.ts';
import { SequenceGrantor } from './sequence-grantor.ts';
import { SEQUENCE_QUESTIONS } from './sequence-questions.ts';
import { threshold } from '../../base/thresholds.ts';

const RENEW_MS = 250;
/** A lease that is unused for this long is no longer renewed. */
const IDLE_MS = 30_000;
const LEASES_MAX = threshold('sequence-leases.LEASES_MAX', 256, 0);

interface Lease {
  readonly claim: Claim;
  usedAtMs: number;
  granted: { readonly asked: ClockReadings; readonly durationMs: number } | undefined;
}

export class SequenceLeases {
  readonly grantor: SequenceGrantor;
  readonly #kv: KvClient;
  readonly #env: SessionEnv;
  readonly #leases = new Map<Key, Lease>();
  #timer: SessionTimer | undefined;
  #isStopped = false;

  constructor(kv: KvClient, env: SessionEnv) {
    this.grantor = new SequenceGrantor(kv, (key) => this.revoke(key));
    this.#kv = kv;
    this.#env = env;
  }

  /** Returns true if the claim is certain to be true now. The first call for a claim requests its lease. */
  covers(claim: Claim): boolean {
    if (!this.#kv.usesLeases) return false;
    const now = readClocks(this.#env);
    const lease = this.#leases.get(claim.key);
    if (lease?.claim !== claim) {
      if (lease !== undefined || this.#leases.size < LEASES_MAX.value) this.#add(claim, now.ms);
      return false;
    }
    lease.usedAtMs = now.ms;
    const { granted } = lease;
    if (granted === undefined) return false;
    return timeLeftMs(granted.asked, granted.durationMs, now) > 0 || isBroken('TXN-51 expiry');
  }

  revoke(key: Key): true {
    if (!isBroken('TXN-51')) this.#leases.delete(key);
    return true;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#leases.clear();
  }

  #add(claim: Claim, usedAtMs: number): void {
    if (this.#isStopped) return;
    const lease = { claim, usedAtMs, granted: undefined };
    this.#leases.set(claim.key, lease);
    void this.#request([lease]);
    this.#renewLater();
  }

  #renewLater(): void {
    this.#timer ??= this.#env.scheduler.after(RENEW_MS, () => {
      this.#timer = undefined;
      const nowMs = this.#env.clock.monotonicMs();
      for (const [key, { usedAtMs }] of this.#leases)
        if (nowMs - usedAtMs >= IDLE_MS) this.#leases.delete(key);
      void this.#request([...this.#leases.values()]);
      if (this.#leases.size > 0) this.#renewLater();
    });
  }

  async #request(leases: readonly Lease[]): Promise<void> {
    const kv = this.#kv;
    const leader = leases[0] && kv.leaderOf(leases[0].claim.key);
    if (leader === undefined) return;
    const asked = readClocks(this.#env);
    const question = { holder: kv.nodeId, claims: leases.map(({ claim }) => claim) };
    const answers = await (leader === kv.nodeId
      ? this.grantor.answer(question)
      : kv.peers.askPeer(leader, SEQUENCE_QUESTIONS.lease, question));
    for (const [i, lease] of leases.entries()) {
      const [answer, { key }] = [answers?.[i], lease.claim];
      if (typeof answer === 'number' && this.#leases.get(key) === lease)
        lease.granted = { asked, durationMs: answer };
    }
  }
}
