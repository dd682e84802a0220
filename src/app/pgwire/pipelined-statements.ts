/**
 * Batches pipelined statements, which a client sends without waiting for responses, each with its own Sync. Consecutive
 * statements that can start together are taken from the input buffer and passed to the session as one batch.
 *
 * The client gets the same responses, in the same order, as if they had run one by one. A batch is limited in count and
 * bytes. Everything else, including invalid messages, is left for normal handling.
 *
 * A connection runs one batch at a time, because a second batch's responses would have to wait anyway. A cancel request
 * cancels the whole batch. Statements that share one Sync are not batched: they form one transaction and see each
 * other's effects.
 */
import { isPromise } from '../../../base/maybe-promise.ts';
import type {
  BoundStatement,
  DecodeParameters,
  PipelineKind,
  PreparedDescription,
  Session,
} from '../../../sql/session/session-api.ts';
import type { ResultColumn } from '../../../sql/types/result-column.ts';
import type { Datum } from '../../../sql/types/datum.ts';
import type { BackendEncoder } from './backend-encoder.ts';
import type { FrontendDecoder, FrontendMessage } from './frontend-decoder.ts';
import type { WireSink } from './wire-sink.ts';
import { threshold } from '../../../base/thresholds.ts';

export type BindMessage = Extract<FrontendMessage, { kind: 'bind' }>;

export interface PipelinePorts {
  readonly session: Session;
  readonly sink: WireSink;
  readonly out: BackendEncoder;
  readonly input: FrontendDecoder;
  nextMessage(): FrontendMessage | undefined;
  /** Decodes the parameters of a Bind. Throws if the message is invalid. */
  parametersOf(bind: BindMessage, description: PreparedDescription): readonly Datum[];
  decoderOf(bind: BindMessage, description: PreparedDescription): DecodeParameters | undefined;
  /** Closes the connection with a fatal error. */
  terminate(error: unknown): void;
  /** Sends an ErrorResponse to the client. */
  report(error: unknown): void;
  isClosed(): boolean;
}

const STATEMENTS_MAX = threshold('pipelined-statements.STATEMENTS_MAX', 64, 1);
const BYTES_MAX = threshold('pipelined-statements.BYTES_MAX', 256 * 1024, 32);
const NO_FORMATS: readonly number[] = [];

interface PipelinedStatement extends BoundStatement {
  readonly kind: PipelineKind;
  readonly bytes: number;
  readonly columns: readonly ResultColumn[] | undefined;
  readonly resultFormats: readonly number[];
  readonly isDescribed: boolean;
}

export class PipelinedStatements {
  readonly #ports: PipelinePorts;

  constructor(ports: PipelinePorts) {
    this.#ports = ports;
  }

  /**
   * Starts a batch with `bind`. Returns undefined, and consumes nothing, if the statement cannot be batched or no other
   * follows it. Otherwise the promise resolves to a Bind that was consumed but not included, if any, which the caller
   * must handle.
   */
  begin(bind: BindMessage): Promise<BindMessage | undefined> | undefined {
    const { input } = this.#ports;
    const rest = input.statementAhead();
    if (rest === undefined || !input.isBindAhead(rest)) return undefined;
    const first = this.#statementOf(bind);
    return first === undefined ? undefined : this.#run(first);
  }

  async #run(first: PipelinedStatement): Promise<BindMessage | undefined> {
    const { session, sink, out, input } = this.#ports;
    const units: PipelinedStatement[] = [];
    let left: BindMessage | undefined;
    let failure: Error | undefined;
    let bytes = 0;
    for (let unit: PipelinedStatement | undefined = first; unit !== undefined;) {
      this.#takeRest(unit);
      units.push(unit);
      bytes += unit.bytes;
      if (units.length >= STATEMENTS_MAX.value || bytes >= BYTES_MAX.value) break;
      if (!input.isBindAhead(undefined)) break;
      try {
        left = this.#ports.nextMessage() as BindMessage;
      } catch (error) {
        failure = error instanceof Error ? error : new Error(String(error));
        break;
      }
      const next: PipelinedStatement | undefined = this.#statementOf(left);
      unit = next?.kind === first.kind ? next : undefined;
      if (unit !== undefined) left = undefined;
    }
    const sending = session.pipeline(units, {
      begin: (index) => {
        const { columns, resultFormats = NO_FORMATS, isDescribed = false } = units[index] ?? {};
        out.empty('2');
        if (isDescribed && columns === undefined) out.empty('n');
        if (isDescribed && columns !== undefined) out.rowDescription(columns, resultFormats);
        sink.useExtendedProtocol(session, resultFormats);
        return sink;
      },
      end: (error) => {
        if (error !== undefined) this.#ports.report(error);
        if (this.#ports.isClosed()) return false;
        sink.ready(session.status);
        return true;
      },
    });
    try {
      await sending;
    } catch (error) {
      // It is unknown how many of the statements were answered, so the connection cannot continue.
      this.#ports.terminate(error);
    }
    if (this.#ports.isClosed()) return undefined;
    // A message after the batch failed to decode. Its error must follow the batch's responses.
    if (failure !== undefined) throw failure;
    return left;
  }

  #takeRest({ isDescribed }: PipelinedStatement): void {
    for (let left = isDescribed ? 3 : 2; left > 0; left--) this.#ports.nextMessage();
  }

  #statementOf(bind: BindMessage): PipelinedStatement | undefined {
    const { session, input } = this.#ports;
    const rest = input.statementAhead();
    const { portal, statement, resultFormats } = bind;
    if (rest === undefined || portal !== '') return undefined;
    const kind = session.pipelineKindOf(statement);
    if (kind === undefined) return undefined;
    const description = session.describeStatement(statement);
    if (isPromise(description)) return undefined;
    const bytes = bind.values.end - bind.values.start;
    try {
      const { literalCount } = session.timeLiterals;
      const parameters = this.#ports.parametersOf(bind, description);
      // 'now' must be the time of the statement's own transaction.
      if (session.timeLiterals.literalCount !== literalCount) return undefined;
      const { columns } = description;
      const isDescribed = rest === 'described';
      const decodeAs = this.#ports.decoderOf(bind, description);
      return { kind, statement, parameters, decodeAs, bytes, columns, resultFormats, isDescribed };
    } catch {
      // The error is reported when the Bind is handled normally.
      return undefined;
    }
  }
}
