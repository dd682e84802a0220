/**
 * An acceptor's part in advisory locks (ADVISORY-1). As a *witness*, it keeps the announced locks in memory, and tells
 * each new announcement which other registrations may conflict with it. It decides nothing, so a stale entry only costs
 * the announcer a question (advisory-lock-announcer.ts).
 *
 * A witness may forget at any time, as it does at a crash or a change of acceptors. It then reads all registrations,
 * and suspects each of holding every lock until that registration has sent a complete list.
 *
 * A node that stops cleanly saves its witness's memory for its next start. The last nodes of a cluster to stop have no
 * majority with which to remove their registrations, and would otherwise be suspected until they are presumed dead.
 */
import type { TxnId } from '../../../base/ids.ts';
import { ignoreKvError } from '../../../base/kv/kv-errors.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type {
  AnnouncedLock,
  AnnouncementList,
  LockAnnouncement,
  LockWithdrawal,
  WitnessReply,
} from '../../protocol/bodies/advisory-locks.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import type { TxnServices } from '../txn-services.ts';
import type { AdvisoryLockRecords } from './advisory-lock-records.ts';
import type { SavedWitness } from './witness-storage.ts';
import { AnnouncedLocks, WITNESSED_MAX } from './announced-locks.ts';
import { threshold } from '../../../base/thresholds.ts';

type Services = Pick<TxnServices, 'clock' | 'ids' | 'transport' | 'witnessStorage'>;

/** A node has one registration, but the end of an earlier one may have been missed. The witness forgets all beyond this. */
const REGISTRATIONS_MAX = threshold('advisory-lock-witness.REGISTRATIONS_MAX', 4096, 1);

interface Witnessed {
  readonly token: string;
  readonly locks: AnnouncedLocks<AnnouncedLock>;
  /** True once a list with the token has arrived. Until then, `locks` may lack earlier announcements. */
  isComplete: boolean;
}

interface Memory {
  readonly generation: number;
  readonly registrations: Map<TxnId, Witnessed>;
  /** Resolves to true once `registrations` includes all that existed when this memory began. */
  loading: Promise<boolean> | undefined;
  isLoaded: boolean;
}

export class AdvisoryLockWitness {
  readonly #services: Services;
  readonly #records: AdvisoryLockRecords;
  #memory: Memory | undefined;
  /** True once this process may have answered an announcement, which the saved memory lacks. */
  #hasLoaded = false;

  constructor(services: Services, records: AdvisoryLockRecords) {
    this.#services = services;
    this.#records = records;
    const { transport } = services;
    transport.register(MESSAGES.holdAnnounce, (body) => this.#onAnnouncement(body));
    transport.register(MESSAGES.holdWithdraw, (body) => this.withdraw(body));
    transport.register(MESSAGES.holdRenew, (body) => this.#onList(body));
  }

  locksOf(registration: TxnId): readonly AnnouncedLock[] {
    return this.#memory?.registrations.get(registration)?.locks.all() ?? [];
  }

  withdraw({ registration, number }: LockWithdrawal): void {
    const registrations = this.#memory?.registrations;
    if (number === null) registrations?.delete(registration);
    else registrations?.get(registration)?.locks.delete(number);
  }

  /** Resolves to false if the registrations cannot be read. */
  load(): Promise<boolean> {
    const memory = this.#currentMemory();
    return (memory.loading ??= this.#load(memory));
  }

  /** The node must answer no announcement afterwards. */
  async save(): Promise<void> {
    const storage = this.#services.witnessStorage;
    const memory = this.#memory;
    if (!this.#hasLoaded) await storage.keep();
    else if (memory?.isLoaded === true) {
      const registrations = Array.from(memory.registrations, ([id, { isComplete, locks }]) => ({
        id,
        isComplete,
        locks: locks.all(),
      }));
      await storage.save({ generation: memory.generation, registrations });
    }
  }

  /** Returns null if the registrations cannot be read. */
  async #onAnnouncement({ registration, lock }: LockAnnouncement): Promise<WitnessReply | null> {
    const memory = this.#currentMemory();
    // It is stored before the wait, so that its withdrawal cannot overtake it.
    if (this.#entryOf(memory, registration).locks.size >= WITNESSED_MAX.value)
      memory.registrations.delete(registration);
    this.#entryOf(memory, registration).locks.add(lock);
    if (!(await this.load()) || memory !== this.#memory) return null;
    const suspects: TxnId[] = [];
    for (const [id, { isComplete, locks }] of memory.registrations) {
      const isUnknown = !isComplete && !isBroken('ADVISORY-1');
      if (id !== registration && (isUnknown || locks.conflicting(lock).length > 0))
        suspects.push(id);
    }
    return { generation: memory.generation, suspects };
  }

  /** A list may arrive late, so it removes no announcement that was made after it. */
  #onList({ registration, token, lastNumber, locks }: AnnouncementList): string {
    // Reading the registrations may be impossible by the time that this node stops.
    void this.load();
    const entry = this.#entryOf(this.#currentMemory(), registration);
    if (token !== entry.token) return entry.token;
    for (const { number } of entry.locks.all())
      if (number <= lastNumber) entry.locks.delete(number);
    for (const lock of locks) entry.locks.add(lock);
    entry.isComplete = true;
    return token;
  }

  #currentMemory(): Memory {
    const { generation } = this.#services.clock.acceptors;
    const memory = this.#memory;
    if (memory?.generation === generation && memory.registrations.size <= REGISTRATIONS_MAX.value)
      return memory;
    return (this.#memory = {
      generation,
      registrations: new Map(),
      loading: undefined,
      isLoaded: false,
    });
  }

  async #load(memory: Memory): Promise<boolean> {
    try {
      const ids = await this.#records.registrations();
      const saved = this.#hasLoaded ? undefined : this.#services.witnessStorage.verified();
      if (saved?.generation === memory.generation) this.#adopt(memory, saved, new Set(ids));
      else for (const id of ids) this.#entryOf(memory, id);
      this.#hasLoaded = memory.isLoaded = true;
      return true;
    } catch (error) {
      ignoreKvError(error);
      memory.loading = undefined;
      return false;
    }
  }

  /** An entry that already exists stays as it is. Its node is up, and will send a list. */
  #adopt(memory: Memory, saved: SavedWitness, storedIds: ReadonlySet<TxnId>): void {
    for (const { id, isComplete, locks } of saved.registrations) {
      if (!storedIds.has(id) || memory.registrations.has(id)) continue;
      const entry = this.#entryOf(memory, id);
      entry.isComplete = isComplete;
      for (const lock of locks) entry.locks.add(lock);
    }
  }

  #entryOf({ registrations }: Memory, registration: TxnId): Witnessed {
    return registrations.getOrInsertComputed(registration, () => ({
      token: this.#services.ids.next(),
      locks: new AnnouncedLocks(),
      isComplete: false,
    }));
  }
}
