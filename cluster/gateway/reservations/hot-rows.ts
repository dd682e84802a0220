/**
 * The rows for which blocks take turns (TXN-44). Blocks that reserve the same rows in different orders form cycles, and
 * each cycle aborts one of them. The rows of a repeated cycle therefore become *hot*, and get a common *turn key*. A
 * block reserves that key before it reserves or locks one of them.
 *
 * A row is named by its key, and a scan by its bounds and its filter. A node forgets a name after `USES` blocks have used
 * it without a cycle, unless one of them shows that the turn is still needed.
 */
import { crc32Text } from '../../../base/checksum.ts';
import { must } from '../../../base/assert.ts';
import { tableIdOf, tablePrefix } from '../../../base/kv/keyspace.ts';
import { type KvPeers, question } from '../../../base/kv/peer-question.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import type { Key, Span } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';

const USES = threshold('hot-rows.USES', 16, 2);
/** The least recently used name is forgotten. A longer one never becomes hot. */
const NAMES_MAX = threshold('hot-rows.NAMES_MAX', 1024, 2);
const NAME_BYTES_MAX = threshold('hot-rows.NAME_BYTES_MAX', 256, 8);
/** Follows a table's prefix in a turn key, which then sorts before all its indexes. */
const TURN_INFIX = '\x00\x02';

interface HotGroup {
  readonly names: readonly Key[];
  readonly turn: Key;
}

export const HOT_ROWS_QUESTION = question<HotGroup, true>({
  kind: 'turn rows',
  purpose: 'Share the rows whose blocks keep forming cycles, and now take turns.',
});

interface Named {
  /** Undefined after the first cycle. */
  turn: Key | undefined;
  usesLeft: number;
}

export class HotRows {
  readonly #peers: KvPeers;
  readonly #names = new LruCache<Key, Named>(NAMES_MAX.value);

  constructor(peers: KvPeers) {
    this.#peers = peers;
    peers.onQuestion(HOT_ROWS_QUESTION, (group) => {
      this.#merge(group);
      return true;
    });
  }

  get isEmpty(): boolean {
    return this.#names.size === 0;
  }

  has(name: Key): boolean {
    return this.#names.get(name) !== undefined;
  }

  turnOf(name: Key): Key | undefined {
    return this.#names.get(name)?.turn;
  }

  /** Records the rows of a cycle. They become hot if two of them were in an earlier one. */
  noteCycle(all: readonly Key[]): void {
    const names = all.filter((name) => name.length <= NAME_BYTES_MAX.value).sort();
    const isRepeated = names.filter((name) => this.has(name)).length >= 2;
    for (const name of names)
      this.#names.set(name, { turn: this.turnOf(name), usesLeft: USES.value });
    if (!isRepeated) return;
    const [turn = turnKeyOf(must(names[0]))] = this.#turnsOf(names);
    this.#merge({ names, turn });
    void this.#peers.askPeers(HOT_ROWS_QUESTION, { names, turn });
  }

  /** Counts a block that has used these names. One that has waited for its turn and used two could have formed a cycle. */
  noteUse(names: ReadonlySet<Key>, hasWaited: boolean): void {
    for (const name of names) {
      const named = this.#names.get(name);
      if (named === undefined) continue;
      if (hasWaited && names.size >= 2) named.usesLeft = USES.value;
      else if (--named.usesLeft === 0) this.#names.delete(name);
    }
  }

  #turnsOf(names: readonly Key[]): Key[] {
    return names.flatMap((name) => this.turnOf(name) ?? []).sort();
  }

  /** Groups that share a name get the lowest of their turn keys, so all nodes end with the same one. */
  #merge({ names, turn: given }: HotGroup): void {
    const turns = new Set<Key | undefined>([given, ...this.#turnsOf(names)].sort());
    const [turn] = turns;
    for (const named of this.#names.values()) if (turns.has(named.turn)) named.turn = turn;
    for (const name of names) this.#names.set(name, { turn, usesLeft: USES.value });
  }
}

function turnKeyOf(name: Key): Key {
  return `${tablePrefix(must(tableIdOf(name)))}${TURN_INFIX}${crc32Text(name)}` as Key;
}

/** A scan's span can contain many rows that it does not use, so its name includes its filter. */
export function nameOfScan(tableId: number, { start, end }: Span, filter?: ReadFilter): Key {
  const hash = crc32Text(start + end + (filter?.forReservation()?.id ?? ''));
  return `${tablePrefix(tableId)}scan ${hash}` as Key;
}
