/**
 * Whether this member takes part in the decisions of its cluster (ADR 0018), and what it waits for while it does not.
 *
 * A member with an empty directory cannot know whether it has lost one. It asks the others. A cluster is founded by a
 * majority that have nothing, all of them since after this one's start: each writes down that it is a founder, and takes
 * part once a majority are. Where somebody takes part already, it is rebuilt (rebuild.ts). What is known of others only
 * grows, so that it does not matter who comes when, or ends in between.
 *
 * Members remember in which life, a numbered start, they have seen each other. One that is told of a later life than its
 * own has an older directory: it is rebuilt, too. So nobody's messages of Raft and of the clock are taken before it has said
 * what it knows.
 */
import type { NodeId } from '../base/ids.ts';
import { isBroken } from '../base/mutant.ts';
import type { Disk } from '../env/disk.ts';
import type { Env } from '../env/env.ts';
import { KvError } from '../kv/kv-errors.ts';
import type { RosterKeeper } from '../../cluster/membership/roster-keeper.ts';
import { isFounding } from '../../cluster/membership/roster.ts';
import type { Transport } from '../../cluster/transport/transport.ts';
import type { Life, MemberRecord, MemberState } from './member-record.ts';
import { isLater, writeRecord } from './member-record.ts';
import type { Rebuild } from './rebuild.ts';

export interface MembershipPorts {
  readonly env: Env;
  readonly disk: Disk;
  readonly transport: Transport;
  readonly rebuild: Rebuild;
  readonly roster: RosterKeeper;
  /** Brings the clock to what a majority of the others have vouched for; throws `unavailable` after a while. */
  readonly gather: () => Promise<unknown>;
  /** The operator has said that this member is to go on with what it has. */
  readonly isLossAccepted: () => boolean;
  /** This member has an older directory than others have seen, and takes part no more. */
  readonly onOlder: () => void;
  readonly onFatal: (error: unknown) => void;
}

/** What members tell each other. */
interface Announcement {
  readonly state: MemberState;
  readonly founders: Readonly<Record<string, string>>;
  readonly directory: string;
  readonly life: Life;
  /** In which life the sender has seen the receiver last. */
  readonly seen: Life | undefined;
  /** Where the sender is. Missing: nobody has said so, or it is of an older version. */
  readonly locality?: string | undefined;
  /** Missing: it is of an older version, whose members never change. */
  readonly knowsRosters?: boolean;
  /** The sender wants to know the same of the receiver. */
  readonly isAsking: boolean;
}

const METHOD = 'member.state';
const TICK_MS = 100;
/** How long a majority of founders waits for the rest: elections take longer than this anyway. */
const FOUNDING_GRACE_MS = 500;
/** Above all lives that others may have seen, those included that cannot be asked now. */
const LIVES_AHEAD = 1000;

export class Membership {
  readonly #ports: MembershipPorts;
  readonly #self: NodeId;
  readonly #locality: string | undefined;
  #record: MemberRecord;
  readonly #heard = new Map<NodeId, Announcement>();
  /** Members that have said since the start of this process that they had nothing. */
  readonly #unfounded = new Set<NodeId>();
  /** Members of another founding of this cluster. */
  readonly #strangers = new Set<NodeId>();
  /** The same, of those that have come no further than their introduction. */
  readonly #turnedAway = new Set<NodeId>();
  /** The latest life in which anybody has seen this member. */
  #ownSeen: Life = { number: 0, name: '' };
  #written: Promise<void> = Promise.resolve();
  #majoritySinceMs: number | undefined;
  #said = '';
  /** The last life of which it was said that it is an older one. */
  #olderSaid = '';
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
    ports.transport.introduction = {
      own: () => (this.takesPart ? JSON.stringify(this.#record.founders) : ''),
      refusalOf: (peer, text) => this.#refusalOf(peer, text),
    };
    ports.transport.register(METHOD, (body, { from }) => this.#onHeard(from, body as Announcement));
  }

  get takesPart(): boolean {
    return this.#record.state === 'member';
  }

  get founders(): MemberRecord['founders'] {
    return this.#record.founders;
  }

  /** Those that may run an older version. */
  olderPeers(): readonly NodeId[] {
    return this.#others().filter((peer) => this.#heard.get(peer)?.knowsRosters !== true);
  }

  /** Whether that member's messages of Raft and of the clock are taken. */
  accepts(peer: NodeId): boolean {
    return this.#heard.has(peer) && !this.#strangers.has(peer);
  }

  /** Where a member is, as it has said last. */
  localityOf(member: NodeId): string | undefined {
    return member === this.#self ? this.#locality : this.#record.localities?.[member];
  }

  start(): void {
    // Apart: a step of a rebuild may wait for peers that are not listened to until they have been asked.
    Promise.all([this.#keepAsking(), this.#keepAdvancing()]).catch((error: unknown) =>
      this.#ports.onFatal(error),
    );
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** A sentence for people; undefined: it takes part. */
  get waitsFor(): string | undefined {
    const { state } = this.#record;
    const strangers = new Set([...this.#strangers, ...this.#turnedAway]);
    if (strangers.size > 0) {
      return `this member and ${nodesOf([...strangers])} belong to clusters that were founded apart: if "quorate recover" has been confirmed for only some of them, stop the others and confirm it there; else compare their data, then have the one rebuilt from the other with "quorate rebuild --data DIR"`;
    }
    if (state === 'member') return undefined;
    const majority = this.#majority;
    if (state !== 'rebuilding' && this.#mayFound) {
      const silent = this.#others().filter((id) => !this.#ports.transport.isUp(id));
      return `this member has no data; to found the cluster ${majority} of its ${this.#memberCount} members are needed, and there is no answer from ${nodesOf(silent)}`;
    }
    const { done, known } = this.#ports.rebuild.progress;
    const missing = this.#others().filter(
      (id) => !this.#ports.transport.isUp(id) || this.#heard.get(id)?.state !== 'member',
    );
    const present = this.#memberCount - 1 - missing.length;
    if (this.#memberCount === 1) {
      return 'this member has lost data, and no other has it; "quorate accept-loss --data DIR" has it go on with what is left';
    }
    const what = `this member has lost data: it is rebuilt from the others, and has no say until then`;
    if (present >= majority) return `${what}; ${done} of ${known} ranges are done`;
    if (missing.length === 0) {
      const other = nodesOf(this.#others());
      return `${what}; where both have a range ${other} alone is no majority: "quorate accept-loss --data DIR" has this member go on with what ${other} has`;
    }
    return (
      `${what}; that takes ${majority} others, and ${nodesOf(missing)} cannot help; if they are gone for good, ` +
      `"quorate accept-loss --data DIR" has it go on with what is left`
    );
  }

  async #keepAsking(): Promise<void> {
    while (!this.#isStopped) {
      this.#say();
      for (const peer of this.#others()) {
        if (!this.takesPart || !this.#hasSeenThisLife(peer)) this.#tell(peer, true);
      }
      await this.#ports.env.scheduler.sleep(TICK_MS);
    }
  }

  /** A life counts from when the member takes part: one that is founded or rebuilt has to show itself again. */
  #hasSeenThisLife(peer: NodeId): boolean {
    const seen = this.#heard.get(peer)?.seen;
    return seen !== undefined && seen.number >= this.#record.life.number;
  }

  async #keepAdvancing(): Promise<void> {
    while (!this.#isStopped) {
      await this.#ports.env.scheduler.sleep(TICK_MS);
      if (!this.takesPart) await this.#advance();
    }
  }

  async #advance(): Promise<void> {
    const { state } = this.#record;
    if (state === 'blank') await this.#meet();
    else if (state === 'founder') await this.#found();
    else if (this.#ports.isLossAccepted()) {
      this.#ports.env.log.warn({}, 'member: goes on with what it has, as the operator has said');
      await this.#become('member', this.#member()?.founders);
    } else if (this.#isOneOfTwo()) await this.#become('member', this.#member()?.founders);
    else if ((await this.#ports.rebuild.advance()) && (await this.#gather())) {
      await this.#become('member', this.#member()?.founders);
    }
  }

  /** False: too few answer for now. */
  async #gather(): Promise<boolean> {
    try {
      await this.#ports.gather();
      return true;
    } catch (error) {
      if (error instanceof KvError && error.code === 'unavailable') return false;
      throw error;
    }
  }

  /** Then the other has everything, and nobody leads without its vote. */
  #isOneOfTwo(): boolean {
    return this.#mayFound && this.#memberCount === 2 && this.#member() !== undefined;
  }

  /** Among members that have nothing it is a founder; where somebody takes part it has lost what it had. */
  async #meet(): Promise<void> {
    if (this.#mayFound && this.#unfounded.size + 1 >= this.#majority) {
      await this.#become('founder');
      return;
    }
    const member = this.#member();
    if (member === undefined) return;
    // NODE-1: a member that may have lost data has no say.
    await this.#become(isBroken('NODE-1') ? 'member' : 'rebuilding', member.founders);
  }

  async #found(): Promise<void> {
    const { directory } = this.#record;
    const founders: Record<string, string> = { [this.#self]: directory };
    for (const [peer, heard] of this.#heard) {
      if (heard.state === 'founder') founders[peer] = heard.directory;
      if (heard.state !== 'member') continue;
      // Founded with this very directory, or else perhaps with one that is lost.
      const isFounder = heard.founders[this.#self] === directory;
      await this.#become(isFounder ? 'member' : 'rebuilding', heard.founders);
      return;
    }
    const count = Object.keys(founders).length;
    if (count < this.#majority || !this.#mayFound) return;
    const now = this.#ports.env.clock.monotonicMs();
    this.#majoritySinceMs ??= now;
    const isLate = now - this.#majoritySinceMs >= FOUNDING_GRACE_MS;
    if (count === this.#memberCount || isLate) await this.#become('member', founders);
  }

  async #become(state: MemberState, founders = this.#record.founders): Promise<void> {
    await this.#save((record) => {
      const { life } = record;
      const isRebuilt = record.state === 'rebuilding' || isLater(this.#ownSeen, life);
      const latest = Math.max(this.#ownSeen.number, life.number);
      const number = state === 'member' && isRebuilt ? latest + LIVES_AHEAD : life.number;
      return { ...record, state, founders, life: { ...life, number } };
    });
    this.#ports.env.log.info({ state }, 'member: is in another state');
  }

  /** One change after the other; each holds once it is durable. */
  #save(change: (record: MemberRecord) => MemberRecord): Promise<void> {
    this.#written = this.#written.then(async () => {
      await writeRecord(this.#ports.disk, change(this.#record));
      this.#record = change(this.#record);
    });
    return this.#written;
  }

  /** What is known at once, and written down soon. */
  #saveLater(change: Partial<MemberRecord>): void {
    this.#record = { ...this.#record, ...change };
    this.#save((record) => record).catch((error: unknown) => this.#ports.onFatal(error));
  }

  #onHeard(from: NodeId, heard: Announcement): void {
    this.#heard.set(from, heard);
    const { state, life, seen, founders } = heard;
    if (state === 'blank' || state === 'founder') this.#unfounded.add(from);
    // One that is rebuilt has forgotten, or has learned from the others, who founded the cluster.
    const isFounded = state === 'member' || Object.keys(founders).length > 0;
    if (this.takesPart && isFounded && areApart(founders, this.#record.founders)) {
      this.#strangers.add(from);
    } else {
      this.#strangers.delete(from);
      // The lives of another founding say nothing of this one's.
      if (seen !== undefined && isLater(seen, this.#ownSeen)) this.#ownSeen = seen;
      if (state === 'member') this.#noteLife(from, life);
    }
    this.#noteLocality(from, heard.locality);
    if (this.takesPart && isLater(this.#ownSeen, this.#record.life) && !isBroken('NODE-1')) {
      // At once: what follows may be a candidate's request.
      this.#saveLater({ state: 'rebuilding' });
      this.#ports.onOlder();
    }
    if (heard.isAsking) this.#tell(from, false);
  }

  /**
   * Refused before it takes the place of the member that this cluster has under that id. Both say so; a member that has
   * nothing yet is told the rest later.
   */
  #refusalOf(peer: NodeId, text: string): string | undefined {
    const founders = text === '' ? undefined : foundersIn(text);
    if (founders === undefined || !this.takesPart || !areApart(founders, this.#record.founders)) {
      this.#turnedAway.delete(peer);
      return undefined;
    }
    this.#turnedAway.add(peer);
    return (
      `node ${peer} and node ${this.#self} belong to clusters that were founded apart: look at the addresses in ` +
      '--init-nodes; if they are right, have the one rebuilt from the other'
    );
  }

  #noteLife(of: NodeId, life: Life): void {
    const seen = this.#record.seen[of];
    // One of the same number and another name is an old copy's: it has to hear of the other.
    if (life.number <= (seen?.number ?? 0)) {
      if (seen !== undefined && isLater(seen, life)) this.#sayOlder(of, life);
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

  #sayOlder(peer: NodeId, { name }: Life): void {
    if (this.#olderSaid === name) return;
    this.#olderSaid = name;
    const what = `node ${peer} runs on an older copy of its directory: it has no say until it is rebuilt`;
    this.#ports.env.log.warn({ peer }, `member: ${what}`);
  }

  #tell(peer: NodeId, isAsking: boolean): void {
    const { state, directory, founders, life, seen } = this.#record;
    const announcement: Announcement = {
      state,
      directory,
      founders,
      life,
      isAsking,
      knowsRosters: true,
      seen: seen[peer],
      ...(this.#locality === undefined ? {} : { locality: this.#locality }),
    };
    this.#ports.transport.cast(peer, METHOD, announcement);
  }

  #member(): Announcement | undefined {
    return [...this.#heard.values()].find(({ state }) => state === 'member');
  }

  #others(): readonly NodeId[] {
    return this.#ports.roster.peers;
  }

  get #memberCount(): number {
    return this.#others().length + 1;
  }

  /** A cluster whose roster has changed is founded. */
  get #mayFound(): boolean {
    return isFounding(this.#ports.roster.current);
  }

  get #majority(): number {
    return Math.floor(this.#memberCount / 2) + 1;
  }

  /** Once for each thing that it waits for. */
  #say(): void {
    // Who is turned away is in the network's log.
    const isSaid = this.#record.state === 'rebuilding' || this.#strangers.size > 0;
    const text = isSaid ? (this.waitsFor ?? '') : '';
    const subject = text.replace(/; \d+ of \d+ ranges.*/, '');
    if (subject === this.#said) return;
    this.#said = subject;
    if (subject !== '') this.#ports.env.log.warn({}, `member: ${subject}`);
  }
}

/** Undefined: it is something else. */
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

/** Any two majorities have a member in common, and each founding of it had another directory. */
function areApart(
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
