/**
 * The messages between a node and its call workers. A long array is sent in slices, because serializing it at once
 * would block the event loop.
 */
import type { CallOutcome, OffloadedCall } from '../../../../sql/functions/offloaded-call.ts';
import type { ArrayValue, Datum, Row } from '../../../../sql/types/datum.ts';

const SLICE_ELEMENTS = 10_000;

type DatumMessage =
  /** Leading elements of the array in the next `datum` message. */
  | { readonly kind: 'elements'; readonly elements: Row }
  | { readonly kind: 'datum'; readonly datum: Datum };

/** A request to a worker. The arguments are sent first, followed by the `call` message. */
export type WorkerRequest =
  | DatumMessage
  | { readonly kind: 'call'; readonly call: Omit<OffloadedCall, 'args'> };

/** A worker's reply. A result begins with its size, so that the node can reject it, and ends with a `datum` message. */
export type WorkerReply =
  | DatumMessage
  | { readonly kind: 'size'; readonly bytes: number }
  | Exclude<CallOutcome, { kind: 'value' }>;

export function* datumMessages(datum: Datum): Iterable<DatumMessage> {
  const isArray = typeof datum === 'object' && datum !== null && 'elements' in datum;
  if (!isArray || datum.elements.length <= SLICE_ELEMENTS) {
    yield { kind: 'datum', datum };
    return;
  }
  const { lengths, lowerBounds, elements } = datum;
  for (let at = 0; at < elements.length; at += SLICE_ELEMENTS) {
    yield { kind: 'elements', elements: elements.slice(at, at + SLICE_ELEMENTS) };
  }
  yield { kind: 'datum', datum: { lengths, lowerBounds, elements: [] } };
}

export class DatumAssembler {
  #elements: Datum[] = [];

  /** Returns the datum once it is complete. */
  add(message: DatumMessage): Datum | undefined {
    const elements = this.#elements;
    if (message.kind === 'elements') {
      for (const element of message.elements) elements.push(element);
      return undefined;
    }
    if (elements.length === 0) return message.datum;
    this.#elements = [];
    const { lengths, lowerBounds } = message.datum as ArrayValue;
    return { lengths, lowerBounds, elements };
  }
}
