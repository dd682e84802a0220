/**
 * Finalizes an upgrade, which raises the cluster version from the previous release to this one. Until then, the data
 * directories keep the previous format number, so the previous release can still open them.
 *
 * Finalization is a two-phase commit, and any member can coordinate it:
 *
 * 1. The coordinator checks that every member answers and runs this release. A failure here changes nothing.
 * 2. Every member prepares: it durably raises its format number, so that the previous release refuses its directory.
 * 3. If all have prepared, the coordinator durably raises the cluster version, and then announces it.
 *
 * A node that returns to the previous release therefore either makes step 2 fail, or finds its directory refused.
 *
 * A prepared member lowers its format number again once it knows that no coordinator can use its vote. It asks all
 * members: none may be coordinating or know the new version, and no further prepare request may have arrived meanwhile.
 * An empty directory starts as prepared, because the node cannot know what it has promised before.
 */
import type { Logger } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import { MembershipError } from '../../base/kv/membership-error.ts';
import { PREVIOUS_VERSION, RELEASE_VERSION } from '../../base/version.ts';
import type { StoredFormat } from '../../storage/engine/state-mark.ts';
import type { UpgradeRequest, UpgradeState } from '../protocol/bodies/members.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { Transport } from '../transport/transport.ts';
import type { ClusterVersion, MembershipView } from './cluster-version.ts';

export interface UpgradeFinalizerPorts {
  readonly self: NodeId;
  readonly log: Logger;
  readonly transport: Transport;
  readonly membership: MembershipView;
  readonly version: ClusterVersion;
  readonly format: StoredFormat;
  /** True if this node holds back automatic finalization. */
  readonly isHeld: boolean;
  readonly isVotingMember: () => boolean;
  /** Stores this release as the cluster version. Only then does it apply and announce it. */
  readonly commit: () => Promise<void>;
  readonly onFatal: (error: unknown) => void;
}

interface Attempt {
  readonly isAutomatic: boolean;
}

export class UpgradeFinalizer {
  readonly #ports: UpgradeFinalizerPorts;
  /** The number of finalizations that this node is coordinating, and that have reached step 2. */
  #coordinating = 0;
  #prepareCount = 0;
  #isPolling = false;

  constructor(ports: UpgradeFinalizerPorts) {
    this.#ports = ports;
    ports.transport.register(MESSAGES.memberUpgrade, (request) => this.#answer(request));
  }

  /** The format number of this node's directory. Older releases refuse the directory. */
  get storedFormat(): number {
    return this.#ports.format.version;
  }

  /** Finalizes the upgrade even if a node holds it back. Idempotent. Throws `MembershipError` if it cannot. */
  async finalize(): Promise<void> {
    const problems = await this.#coordinate({ isAutomatic: false });
    if (this.#isFinalized) return;
    throw new MembershipError(
      'refused',
      `cannot finalize the upgrade: ${problems.join(', ')}`,
      `Run version ${RELEASE_VERSION} on every member, or decommission those that are lost. Then try again.`,
    );
  }

  /** Finalizes automatically, or undoes the preparation of a failed finalization. Called periodically. */
  poll(): void {
    if (this.#isPolling || (this.#isFinalized && this.storedFormat === RELEASE_VERSION)) return;
    this.#isPolling = true;
    this.#step().then(() => (this.#isPolling = false), this.#ports.onFatal);
  }

  get #isFinalized(): boolean {
    return this.#ports.version.current >= RELEASE_VERSION;
  }

  async #step(): Promise<void> {
    const { self, membership, format, isHeld, isVotingMember } = this.#ports;
    // This directory has missed the preparation, so it is an outdated copy.
    if (this.#isFinalized) return format.setVersion(RELEASE_VERSION);
    if (!isVotingMember()) return;
    // All members must be up, so one coordinator is enough.
    if (!isHeld && membership.peers.every((peer) => peer > self))
      await this.#coordinate({ isAutomatic: true });
    if (this.storedFormat === RELEASE_VERSION) await this.#tryUnprepare();
  }

  /** Returns the reasons for which the upgrade could not be finalized, if any. */
  async #coordinate(attempt: Attempt): Promise<readonly string[]> {
    if (this.#isFinalized) return [];
    const found = await this.#askMembers(attempt, { shouldPrepare: false });
    if (found.length > 0) return found;
    this.#coordinating++;
    try {
      const problems = await this.#askMembers(attempt, { shouldPrepare: true });
      if (problems.length > 0) return problems;
      await this.#ports.commit();
    } finally {
      this.#coordinating--;
    }
    // This request follows the announcement, so every member that answers has applied the new version.
    await this.#askMembers(attempt, { shouldPrepare: false });
    return [];
  }

  /** Sends the request to all members, and returns what prevents the finalization. */
  async #askMembers({ isAutomatic }: Attempt, request: UpgradeRequest): Promise<readonly string[]> {
    const { self, membership, transport } = this.#ports;
    const members = [self, ...membership.peers];
    const record = membership.current.version;
    const states = await transport.askAll(members, MESSAGES.memberUpgrade, request);
    return members.flatMap((id, i) => {
      const state = states[i];
      const isHeld = isAutomatic && state?.isHeld === true;
      const problem = isHeld ? 'holds it back' : this.#problemOf(state, record);
      return problem === undefined ? [] : `node ${id} ${problem}`;
    });
  }

  #problemOf(state: UpgradeState | undefined, record: number): string | undefined {
    if (state === undefined) return 'does not answer';
    // An older release answers too, but prepares only for its own version.
    if (state.release < RELEASE_VERSION) return `runs version ${state.release}`;
    if (!state.isVotingMember) return 'is being rebuilt';
    // A newer record may list a member that has not been asked.
    return state.record > record ? 'reports a change of membership' : undefined;
  }

  #runsOlderRelease(peer: NodeId): boolean {
    return (this.#ports.version.releaseOf(peer) ?? RELEASE_VERSION) < RELEASE_VERSION;
  }

  async #tryUnprepare(): Promise<void> {
    const { self, membership, transport, format, log } = this.#ports;
    const prepareCount = this.#prepareCount;
    const record = membership.current.version;
    // A coordinator prepares too, so a member that runs an older release has not committed.
    const asked = [self, ...membership.peers.filter((peer) => !this.#runsOlderRelease(peer))];
    const states = await transport.askAll(asked, MESSAGES.memberUpgrade, { shouldPrepare: false });
    const isAborted = states.every(
      (state) => state?.isVotingMember === true && state.record <= record && !state.mayCommit,
    );
    if (!isAborted || this.#prepareCount !== prepareCount || this.#isFinalized) return;
    await format.setVersion(PREVIOUS_VERSION);
    log.info(
      { storedFormat: PREVIOUS_VERSION },
      'upgrade: not finalized, so this node can return to the previous version',
    );
  }

  async #answer({ shouldPrepare }: UpgradeRequest): Promise<UpgradeState> {
    const { format, membership, isHeld, isVotingMember, onFatal } = this.#ports;
    if (shouldPrepare) {
      this.#prepareCount++;
      const prepared = format.setVersion(RELEASE_VERSION);
      prepared.catch(onFatal);
      await prepared;
    }
    return {
      release: RELEASE_VERSION,
      isVotingMember: isVotingMember(),
      isHeld,
      mayCommit: this.#coordinating > 0 || this.#isFinalized,
      record: membership.current.version,
    };
  }
}
