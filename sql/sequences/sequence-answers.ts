/** Answers other nodes' requests for the values of a database's sequences. */
import { must } from '../../base/assert.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { LruCache } from '../../base/lru-cache.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../base/maybe-promise.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { DatabaseKeys } from '../catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../catalog/store/descriptor-codec.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { Take } from './sequence-batches.ts';
import type { TakenNumbers } from './sequence-numbers.ts';
import { SequenceChanged } from './sequence-numbers.ts';
import type {
  Numbers,
  NumbersAnswer,
  NumbersQuestion,
  UnusedQuestion,
} from './sequence-questions.ts';
import type { SequenceReserves } from './sequence-reserves.ts';
import { threshold } from '../../base/thresholds.ts';

const DESCRIPTORS_MAX = threshold('sequence-answers.DESCRIPTORS_MAX', 1024, 1);

interface Parts {
  readonly kv: KvClient;
  readonly keys: DatabaseKeys;
  readonly reserves: SequenceReserves;
}

export class SequenceAnswers {
  readonly #parts: Parts;
  readonly #takeHere: Take;
  /** By `stateId`. They may be stale, which the allocation detects. */
  readonly #descriptors = new LruCache<string, SequenceDescriptor>(DESCRIPTORS_MAX.value);
  readonly #signal = new AbortController().signal;

  constructor(parts: Parts, takeHere: Take) {
    this.#parts = parts;
    this.#takeHere = takeHere;
  }

  give(question: NumbersQuestion): MaybePromise<NumbersAnswer> {
    const { kv, keys } = this.#parts;
    const { count, voter, stateId } = question;
    if (kv.leaderOf(keys.sequence(stateId)) !== kv.nodeId) return 'declined';
    const known = this.#descriptors.get(stateId);
    const answer = thenMaybe(
      known?.version === question.version ? known : this.#readDescriptor(question),
      (descriptor): MaybePromise<NumbersAnswer> =>
        descriptor === undefined
          ? 'declined'
          : thenMaybe(this.#takeHere({ descriptor, isOwn: false }, count, { voter }), numbersOf),
    );
    return isPromise(answer) ? answer.catch(refusalOf) : answer;
  }

  /** Takes back values that another node did not use. Returns false if there is no open reserve. */
  takeBack(question: UnusedQuestion): boolean {
    const { keys, reserves } = this.#parts;
    return reserves.takeBack(keys.sequence(question.stateId), question);
  }

  /** Returns the committed descriptor, or undefined if it cannot be read at once or has another version. */
  async #readDescriptor(question: NumbersQuestion): Promise<SequenceDescriptor | undefined> {
    const { kv, keys } = this.#parts;
    const { id, version, voter } = question;
    const gets = [{ key: keys.descriptor(id) }];
    const [bytes] = (await kv.latestGets(gets, this.#signal, { voter })) ?? [];
    const found = bytes === undefined ? undefined : decodeDescriptor(bytes);
    if (found?.kind !== 'sequence' || found.version !== version) return undefined;
    this.#descriptors.set(found.stateId, found);
    return found;
  }
}

function numbersOf({ values, takeId }: TakenNumbers): Numbers {
  return { first: must(values[0]), count: values.length, takeId };
}

function refusalOf(error: unknown): NumbersAnswer {
  if (error instanceof KvError) return error.code === 'lock_timeout' ? 'locked' : 'declined';
  if (error instanceof SequenceChanged || error instanceof SqlError) return 'declined';
  throw error;
}
