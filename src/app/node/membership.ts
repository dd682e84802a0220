/**
 * Decides whether this node is a voting member of its cluster (ADR 0018), and reports what it is waiting for until it
 * is.
 *
 * A node with an empty data directory cannot tell whether it is new or has lost its disk, so it asks the others:
 * - If all the others have reported, since this node started, that they have no data, they bootstrap the cluster. Each
 *   durably records that it is a founding member, and starts voting once all have done so. A majority is not enough,
 *   because the missing node may have the only surviving copy of an existing cluster.
 * - If another node is already a voting member, this node is rebuilt from the others (`rebuild.ts`).
 *
 * What a node knows about the others only grows, so nodes may start or crash in any order.
 *
 * Members also remember the latest incarnation (numbered start) in which they have seen each other. A node that is told
 * of a later incarnation than its own runs on an outdated copy of its directory, and is rebuilt too. It therefore
 * ignores a peer's Raft and clock messages until that peer has sent its announcement.
 *
 * A node announces itself until every peer has recorded its incarnation, also after a rebuild. A node that turns out to
 * be outdated cannot win an election that it had begun. A directory that predates incarnations is treated as a voting
 * member's.
 */
import type { NodeId } from '../../../base/ids.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Disk } from '../../../base/env/disk.ts';
import type { Env } from '../../../base/env/env.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { MembershipManager } from '../../../cluster/membership/membership-manager.ts';
import { isBootstrapVersion } from '../../../cluster/membership/membership-record.ts';
import type { Transport } from '../../../cluster/transport/transport.ts';
import type {
  Incarnation,
  MemberState,
  MemberAnnouncement,
} from '../../../cluster/protocol/bodies/members.ts';
import type { MemberRecord } from './member-record.ts';
import { isLaterIncarnation, writeRecord } from './member-record.ts';
import type { Rebuild } from './rebuild.ts';
import { MESSAGES } from '../../../cluster/protocol/peer-messages.ts';
import type { ClusterVersion } from '../../../cluster/membership/cluster-version.ts';
import type { SavedWitness } from '../../../cluster/gateway/locks/witness-storage.ts';
import { DATA_DIR } from './wait-reason.ts';

export interface MembershipPorts {
  readonly env: Env;
  readonly disk: Disk;
  readonly transport: Transport;
  readonly rebuild: Rebuild;
  readonly membership: MembershipManager;
  readonly version: ClusterVersion;
  readonly onVersion: (clusterVersion: number) => void;
  /**
   * Gathers the quorum clock from a majority of the other nodes, which advances the local clock. Throws `unavailable`
   * after a timeout.
   */
  readonly gather: () => Promise<unknown>;
  /**
   * Checks whether the operator has run `quorate accept-loss`, which lets this member continue with the data it still
   * has.
   */
  readonly isLossAccepted: () => boolean;
  /**
   * Called when this node finds that it runs on an outdated copy of its directory, and so stops being a voting member.
   */
  readonly onOlder: () => void;
  readonly onFatal: (error: unknown) => void;
}

const TICK_MS = 100;
/**
 * A rebuilt node advances its incarnation number by this much, to exceed any number that currently unreachable peers
 * may have seen.
 */
const INCARNATION_JUMP = 1000;

export class Membership {
  readonly #ports: MembershipPorts;
  readonly #self: NodeId;
  readonly #locality: string | undefined;
  #record: MemberRecord;
  readonly #announcements = new Map<NodeId, MemberAnnouncement>();
  /** Peers that have reported having no data at some time since this process started. */
  readonly #emptyPeers = new Set<NodeId>();
  /** Peers that belong to a separately bootstrapped instance of this cluster. */
  readonly #foreignPeers = new Set<NodeId>();
  /** Peers from a separately bootstrapped instance that were already rejected during the connection handshake. */
  readonly #rejectedPeers = new Set<NodeId>();
  /** The latest incarnation of this node that any peer has reported seeing. */
  #incarnationSeenByPeers: Incarnation = { number: 0, name: '' };
  #written: Promise<void> = Promise.resolve();
  #loggedReason = '';
  /** Name of the last outdated incarnation that was logged, so that the warning is not repeated. */
  #loggedOutdatedName = '';
  #appliedVersion: number;
  #isStopped = false;

  constructor(
    ports: MembershipPorts,
    of: {
      self: NodeId;
      record: MemberRecord;
      locality: string | undefined;
    },
  ) {
    this.#ports = ports;
    this.#self = of.self;
    this.#record = of.record;
    this.#locality = of.locality;
    this.#appliedVersion = ports.version.current;
    ports.onVersion(this.#appliedVersion);
    ports.transport.introduction = {
      own: () => (this.isVotingMember ? JSON.stringify(this.#record.founders) : ''),
      refusalOf: (peer, text) => this.#refusalOf(peer, text),
    };
    ports.transport.register(MESSAGES.memberState, (body, { from }) =>
      this.#onAnnouncement(from, body),
    );
  }

  get isVotingMember(): boolean {
    return this.#record.state === 'member';
  }

  get founders(): MemberRecord['founders'] {
    return this.#record.founders;
  }

  /** Checks whether Raft and clock messages from `peer` may be processed. */
  accepts(peer: NodeId): boolean {
    return this.#announcements.has(peer) && !this.#foreignPeers.has(peer);
  }

  /** Returns the locality that a member last reported. */
  localityOf(member: NodeId): string | undefined {
    return member === this.#self ? this.#locality : this.#record.localities?.[member];
  }

  start(): void {
    this.#ports.membership.onChange(() => this.#applyVersion());
    // A peer that was unreachable may have missed a rise of the cluster version.
    this.#ports.transport.onPeerChange((peer, isUp) => {
      const known = this.#announcements.get(peer)?.versions.cluster;
      if (isUp && known !== undefined && known < this.#appliedVersion) this.#announce(peer, false);
    });
    this.#applyVersion();
    // The two loops must be independent. A rebuild step may wait for peers whose messages are ignored until they have
    // answered an announcement.
    Promise.all([this.#announceLoop(), this.#advanceLoop()]).catch((error: unknown) =>
      this.#ports.onFatal(error),
    );
  }

  stop(): void {
    this.#isStopped = true;
  }

  /**
   * A human-readable explanation of why this node is not a voting member yet, or of a conflict with a separately
   * bootstrapped cluster. Undefined if neither applies.
   */
  get waitsFor(): string | undefined {
    const { done, known } = this.#ports.rebuild.progress;
    return this.#describeWait(`; ${done} of ${known} ranges are done`);
  }

  /** Like `waitsFor`, but without the progress of a rebuild, so that it changes rarely. */
  get waitReason(): string | undefined {
    return this.#describeWait('');
  }

  #describeWait(progress: string): string | undefined {
    const { state } = this.#record;
    const foreign = new Set([...this.#foreignPeers, ...this.#rejectedPeers]);
    if (foreign.size > 0) {
      return `this node and ${nodesOf([...foreign])} belong to clusters that were bootstrapped separately: if you confirmed "quorate recover" on only some nodes, stop the others and confirm it there too; otherwise compare their data, and rebuild the side that you want to discard with "quorate rebuild --data ${DATA_DIR}"`;
    }
    if (state === 'member') return undefined;
    const majority = this.#majority;
    if (state !== 'rebuilding' && this.#mayBootstrap) {
      const silent = this.#others().filter((id) => !this.#ports.transport.isUp(id));
      if (silent.length === 0)
        return 'this node has no data yet, and is creating or joining its cluster';
      return `this node has no data; bootstrapping the cluster needs all ${this.#memberCount} founding members, and there is no answer from ${nodesOf(silent)}`;
    }
    const missing = this.#others().filter(
      (id) => !this.#ports.transport.isUp(id) || this.#announcements.get(id)?.state !== 'member',
    );
    const present = this.#memberCount - 1 - missing.length;
    if (this.#memberCount === 1) {
      return `this node has lost data, and no other node has a copy; run "quorate accept-loss --data ${DATA_DIR}" to continue with the remaining data`;
    }
    const what = `this node has lost data and cannot vote until it is rebuilt from the other nodes`;
    if (present >= majority) return what + progress;
    if (missing.length === 0) {
      const other = nodesOf(this.#others());
      return `${what}; for ranges with replicas on both nodes, ${other} alone is not a majority: run "quorate accept-loss --data ${DATA_DIR}" to continue with the data of ${other}`;
    }
    return (
      `${what}; the rebuild needs ${majority} other voting members, and is waiting for ${nodesOf(missing)}; if they are permanently lost, ` +
      `run "quorate accept-loss --data ${DATA_DIR}" to continue with the remaining data`
    );
  }

  async #announceLoop(): Promise<void> {
    while (!this.#isStopped) {
      this.#logWaitReason();
      for (const peer of this.#others()) {
        if (!this.isVotingMember || !this.#hasSeenThisIncarnation(peer)) this.#announce(peer, true);
      }
      await this.#ports.env.scheduler.sleep(TICK_MS);
    }
  }

  /**
   * Checks whether `peer` has recorded this node's current incarnation. Peers record it only once the node is a voting
   * member, so the node must announce itself again after a bootstrap or rebuild.
   */
  #hasSeenThisIncarnation(peer: NodeId): boolean {
    const seen = this.#announcements.get(peer)?.seen;
    return seen !== undefined && seen.number >= this.#record.life.number;
  }

  async #advanceLoop(): Promise<void> {
    while (!this.#isStopped) {
      await this.#ports.env.scheduler.sleep(TICK_MS);
      if (!this.isVotingMember) await this.#advance();
    }
  }

  async #advance(): Promise<void> {
    const { state } = this.#record;
    if (state === 'blank') await this.#advanceBlank();
    else if (state === 'founder') await this.#tryBootstrap();
    else if (this.#ports.isLossAccepted()) {
      this.#ports.env.log.warn(
        {},
        'member: the operator accepted the data loss; continuing with the remaining data',
      );
      await this.#become('member', this.#member()?.founders);
    } else if (this.#isOneOfTwo()) await this.#become('member', this.#member()?.founders);
    else if ((await this.#ports.rebuild.advance()) && (await this.#gather())) {
      await this.#become('member', this.#member()?.founders);
    }
  }

  /** Gathers the quorum clock. Returns false if too few nodes answer. */
  async #gather(): Promise<boolean> {
    try {
      await this.#ports.gather();
      return true;
    } catch (error) {
      if (error instanceof KvError && error.code === 'unavailable') return false;
      throw error;
    }
  }

  /**
   * Checks whether this is a two-node cluster whose other node is a voting member. No rebuild is needed then: the other
   * node has every committed entry, and no leader can be elected without its vote.
   */
  #isOneOfTwo(): boolean {
    return this.#mayBootstrap && this.#memberCount === 2 && this.#member() !== undefined;
  }

  /**
   * Advances a blank node. It becomes a founding member if no node has data. If another node is already a voting
   * member, this node may have lost its data and starts rebuilding.
   */
  async #advanceBlank(): Promise<void> {
    if (this.#mayBootstrap && this.#others().every((id) => this.#emptyPeers.has(id))) {
      await this.#become('founder');
      return;
    }
    const member = this.#member();
    if (member === undefined) return;
    // NODE-1: a member that may have lost data must not vote until it is rebuilt.
    await this.#become(isBroken('NODE-1') ? 'member' : 'rebuilding', member.founders);
  }

  async #tryBootstrap(): Promise<void> {
    const { directory } = this.#record;
    const founders: Record<string, string> = { [this.#self]: directory };
    for (const [peer, heard] of this.#announcements) {
      if (heard.state === 'founder') founders[peer] = heard.directory;
      if (heard.state !== 'member') continue;
      // The cluster already exists. Unless it was bootstrapped with this very directory, this node may have had an
      // earlier directory that is lost.
      const isFounder = heard.founders[this.#self] === directory;
      await this.#become(isFounder ? 'member' : 'rebuilding', heard.founders);
      return;
    }
    if (!this.#mayBootstrap || !this.#others().every((id) => id in founders)) return;
    this.#ports.version.bootstrap();
    await this.#become('member', founders);
  }

  async #become(state: MemberState, founders = this.#record.founders): Promise<void> {
    const clusterVersion = this.#ports.version.current;
    await this.#save((record) => {
      const { life } = record;
      const isRebuilt =
        record.state === 'rebuilding' || isLaterIncarnation(this.#incarnationSeenByPeers, life);
      const latest = Math.max(this.#incarnationSeenByPeers.number, life.number);
      const number = state === 'member' && isRebuilt ? latest + INCARNATION_JUMP : life.number;
      return { ...record, state, founders, life: { ...life, number }, clusterVersion };
    });
    this.#ports.env.log.info({ state }, 'member: state changed');
    this.#applyVersion();
  }

  /** Raises the cluster version. It is durable before it takes effect, so a crash cannot undo what a peer has seen. */
  async commitVersion(clusterVersion: number): Promise<void> {
    await this.#save((record) => ({ ...record, clusterVersion }));
    this.#ports.version.raise(clusterVersion);
    this.#applyVersion();
    this.#spreadVersion(clusterVersion);
  }

  /**
   * What the previous incarnation has saved about advisory locks. Any other start in between, even of an older release,
   * has changed the incarnation number, and so has a rebuild.
   */
  get savedWitness(): SavedWitness | undefined {
    const { witness, life } = this.#record;
    return this.isVotingMember && witness?.forLife === life.number ? witness.memory : undefined;
  }

  saveWitness(memory: SavedWitness): Promise<void> {
    return this.#save((record) => ({
      ...record,
      witness: { forLife: record.life.number + 1, memory },
    }));
  }

  /** Applies, stores and spreads a rise of the cluster version. */
  #applyVersion(): void {
    const { version, onVersion } = this.#ports;
    const clusterVersion = version.current;
    if (clusterVersion > this.#appliedVersion) onVersion(clusterVersion);
    this.#appliedVersion = clusterVersion;
    const stored = this.#record.clusterVersion ?? 0;
    if (!this.isVotingMember || clusterVersion <= stored) return;
    this.#saveLater({ clusterVersion });
    this.#spreadVersion(clusterVersion);
  }

  #spreadVersion(clusterVersion: number): void {
    this.#ports.env.log.info({ clusterVersion }, 'member: the cluster version was raised');
    for (const peer of this.#others()) this.#announce(peer, false);
  }

  /**
   * Applies a change to the member record. Changes run one at a time, and each takes effect only once it is durable.
   */
  #save(change: (record: MemberRecord) => MemberRecord): Promise<void> {
    this.#written = this.#written.then(async () => {
      await writeRecord(this.#ports.disk, change(this.#record));
      this.#record = change(this.#record);
    });
    return this.#written;
  }

  /** Applies a change to the member record immediately, and writes it to disk in the background. */
  #saveLater(change: Partial<MemberRecord>): void {
    this.#record = { ...this.#record, ...change };
    this.#save((record) => record).catch((error: unknown) => this.#ports.onFatal(error));
  }

  #onAnnouncement(from: NodeId, heard: MemberAnnouncement): void {
    this.#announcements.set(from, heard);
    const { state, life, seen, founders } = heard;
    if (state === 'blank' || state === 'founder') this.#emptyPeers.add(from);
    // A rebuilding peer's `founders` may be empty because it has lost them. Compare them only once it has relearned
    // them from the others.
    const isFounded = state === 'member' || Object.keys(founders).length > 0;
    if (
      this.isVotingMember &&
      isFounded &&
      areBootstrappedSeparately(founders, this.#record.founders)
    ) {
      this.#foreignPeers.add(from);
    } else {
      this.#foreignPeers.delete(from);
      // Incarnations are compared only within one bootstrap. Those from a separately bootstrapped cluster mean nothing
      // here.
      if (seen !== undefined && isLaterIncarnation(seen, this.#incarnationSeenByPeers))
        this.#incarnationSeenByPeers = seen;
      if (state === 'member') this.#noteIncarnation(from, life);
      this.#ports.version.note(from, heard.versions);
    }
    this.#noteLocality(from, heard.locality);
    if (
      this.isVotingMember &&
      isLaterIncarnation(this.#incarnationSeenByPeers, this.#record.life) &&
      !isBroken('NODE-1')
    ) {
      // Stop voting before the record is durable, because the next message may be a vote request.
      this.#saveLater({ state: 'rebuilding' });
      this.#ports.onOlder();
    }
    this.#applyVersion();
    if (heard.isAsking) this.#announce(from, false);
  }

  /**
   * Checks a peer's connection handshake, and returns the reason for rejecting it if the peer was bootstrapped
   * separately. This keeps it from displacing the real member with the same id. Both nodes report the conflict. A node
   * without data has no `founders` to compare, and is checked later through announcements.
   */
  #refusalOf(peer: NodeId, text: string): string | undefined {
    const founders = text === '' ? undefined : foundersIn(text);
    if (
      founders === undefined ||
      !this.isVotingMember ||
      !areBootstrappedSeparately(founders, this.#record.founders)
    ) {
      this.#rejectedPeers.delete(peer);
      return undefined;
    }
    this.#rejectedPeers.add(peer);
    return (
      `node ${peer} and node ${this.#self} belong to clusters that were bootstrapped separately: check the addresses in ` +
      '--init-nodes; if they are correct, rebuild one of the nodes with "quorate rebuild"'
    );
  }

  #noteIncarnation(of: NodeId, life: Incarnation): void {
    const seen = this.#record.seen[of];
    // An equal number with a different name comes from an outdated copy of the directory. Keep the recorded
    // incarnation, so that the peer is told about it.
    if (life.number <= (seen?.number ?? 0)) {
      if (seen !== undefined && isLaterIncarnation(seen, life)) this.#logOutdatedPeer(of, life);
      return;
    }
    this.#saveLater({ seen: { ...this.#record.seen, [of]: life } });
  }

  #noteLocality(of: NodeId, locality: string | undefined): void {
    const { localities = {} } = this.#record;
    if (localities[of] === locality) return;
    const others = Object.entries(localities).filter(([member]) => member !== String(of));
    const known = locality === undefined ? others : [...others, [of, locality] as const];
    this.#saveLater({ localities: Object.fromEntries(known) });
  }

  #logOutdatedPeer(peer: NodeId, { name }: Incarnation): void {
    if (this.#loggedOutdatedName === name) return;
    this.#loggedOutdatedName = name;
    const what = `node ${peer} was started from an old copy of its data directory: it cannot vote until it is rebuilt`;
    this.#ports.env.log.warn({ peer }, `member: ${what}`);
  }

  #announce(peer: NodeId, isAsking: boolean): void {
    const { state, directory, founders, life, seen } = this.#record;
    const announcement: MemberAnnouncement = {
      state,
      directory,
      founders,
      life,
      isAsking,
      versions: this.#ports.version.own,
      seen: seen[peer],
      ...(this.#locality === undefined ? {} : { locality: this.#locality }),
    };
    this.#ports.transport.cast(peer, MESSAGES.memberState, announcement);
  }

  #member(): MemberAnnouncement | undefined {
    return [...this.#announcements.values()].find(({ state }) => state === 'member');
  }

  #others(): readonly NodeId[] {
    return this.#ports.membership.peers;
  }

  get #memberCount(): number {
    return this.#others().length + 1;
  }

  /**
   * True if the cluster may still need bootstrapping. A cluster whose membership has ever changed is already
   * bootstrapped.
   */
  get #mayBootstrap(): boolean {
    return isBootstrapVersion(this.#ports.membership.current);
  }

  get #majority(): number {
    return Math.floor(this.#memberCount / 2) + 1;
  }

  /** Logs what this node is waiting for, once for each distinct reason. */
  #logWaitReason(): void {
    // Peers rejected during the handshake are already logged by the network layer.
    const shouldLog = this.#record.state === 'rebuilding' || this.#foreignPeers.size > 0;
    const subject = shouldLog ? (this.waitReason ?? '') : '';
    if (subject === this.#loggedReason) return;
    this.#loggedReason = subject;
    if (subject !== '') this.#ports.env.log.warn({}, `member: ${subject}`);
  }
}

/** Parses the `founders` in a handshake. Returns undefined if the text is not a JSON object. */
function foundersIn(text: string): Readonly<Record<string, string>> | undefined {
  try {
    const value = JSON.parse(text) as unknown;
    return typeof value === 'object' && value !== null
      ? (value as Record<string, string>)
      : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Checks whether two sets of founding members come from separate bootstraps. Any two share a member, also where an
 * earlier release bootstrapped with a majority. That member had a different directory in each bootstrap.
 */
function areBootstrappedSeparately(
  a: Readonly<Record<string, string>>,
  b: Readonly<Record<string, string>>,
): boolean {
  const ids = Object.keys(a);
  if ((ids.length === 0) !== (Object.keys(b).length === 0)) return true;
  return ids.some((id) => b[id] !== undefined && b[id] !== a[id]);
}

function nodesOf(ids: readonly NodeId[]): string {
  if (ids.length === 0) return 'no node';
  return ids.length === 1 ? `node ${ids[0] ?? 0}` : `nodes ${ids.join(', ')}`;
}
