/**
 * Periodic membership maintenance on each node. It propagates the membership record, finishes interrupted moves and
 * merges, and discards stale replicas. On the leader of the system range, it also updates the clock acceptors.
 */
import { KEY_MIN } from '../../base/span.ts';
import type { Env } from '../../base/env/env.ts';
import type { Store } from '../store/store.ts';
import type { RangeChanges } from './range-changes.ts';
import type { MembershipAdmin } from './membership-admin.ts';
import type { MembershipManager } from './membership-manager.ts';
import { isBootstrapVersion } from './membership-record.ts';
import type { ReplicaGc } from './replica-gc.ts';

export interface MaintenancePorts {
  readonly env: Env;
  readonly store: Store;
  readonly membership: MembershipManager;
  readonly admin: MembershipAdmin;
  readonly changes: RangeChanges;
  readonly replicaGc: ReplicaGc;
  readonly onFatal: (error: unknown) => void;
}

const POLL_MS = 250;

export class MembershipMaintenance {
  readonly #ports: MaintenancePorts;
  #isStopped = false;

  constructor(ports: MaintenancePorts) {
    this.#ports = ports;
  }

  start(): void {
    if (this.#isStopped) return;
    const { env, store, membership, admin, changes, replicaGc, onFatal } = this.#ports;
    env.scheduler.after(POLL_MS, () => this.start());
    membership.poll();
    // No replica has moved since bootstrap, so there is nothing to clean up.
    if (isBootstrapVersion(membership.current)) return;
    changes.finishAll().catch(onFatal);
    replicaGc.poll().catch(onFatal);
    const system = store.groupAt(KEY_MIN);
    if (system?.replica.leaderState?.isServing !== true) return;
    const { replicas, outgoing } = system.state.descriptor;
    if (outgoing.length === 0) admin.followVoters(replicas).catch(onFatal);
  }

  stop(): void {
    this.#isStopped = true;
  }
}
