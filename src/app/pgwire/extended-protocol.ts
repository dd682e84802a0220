/**
 * PostgreSQL's extended query protocol: translates Parse, Bind, Describe, Execute and Close into calls of the session.
 * This layer decodes parameters by the statement's types, tracks each portal's result formats, and selects the row
 * encoder.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import type {
  DecodeParameters,
  PreparedDescription,
  Session,
  UpcomingStatement,
} from '../../../sql/session/session-api.ts';
import { decodeBinary } from '../../../sql/types/binary-format.ts';
import type { Datum } from '../../../sql/types/datum.ts';
import type { SqlType } from '../../../sql/types/sql-type.ts';
import { containsObjectNames } from '../../../sql/types/sql-type.ts';
import { decodeText } from '../../../sql/types/text-format.ts';
import type { BackendEncoder } from './backend-encoder.ts';
import { formatOf } from './backend-encoder.ts';
import type { WireValues, FrontendDecoder, FrontendMessage } from './frontend-decoder.ts';
import type { BindMessage, PipelinePorts } from './pipelined-statements.ts';
import { PipelinedStatements } from './pipelined-statements.ts';
import type { WireSink } from './wire-sink.ts';
import { isCatalogWait, readCatalog } from '../../../sql/session/evaluation/reading-values.ts';
import type { ReadContext } from '../../../sql/types/format-context.ts';

type Message<K extends FrontendMessage['kind']> = Extract<FrontendMessage, { kind: K }>;

const NO_FORMATS: readonly number[] = [];
const NO_VALUES: readonly Datum[] = [];

export class ExtendedProtocol {
  readonly #session: Session;
  readonly #sink: WireSink;
  readonly #out: BackendEncoder;
  readonly #input: FrontendDecoder;
  /** Result format codes of the named portals, kept from Bind until the portal is closed. */
  readonly #formats = new Map<string, readonly number[]>();
  #unnamedFormats = NO_FORMATS;
  /** The time literals among the values that were decoded last. */
  #timeLiterals: Map<number, string> | undefined;

  readonly #pipelined: PipelinedStatements;

  constructor(ports: Omit<PipelinePorts, 'parametersOf' | 'decoderOf'>) {
    this.#session = ports.session;
    this.#sink = ports.sink;
    this.#out = ports.out;
    this.#input = ports.input;
    this.#pipelined = new PipelinedStatements({
      ...ports,
      parametersOf: (bind, description) => this.#parametersOf(bind, description),
      decoderOf: (bind, description) => this.#decoderOf(bind, description),
    });
    this.#session.upcoming = () => this.#upcoming();
  }

  *#upcoming(): Generator<UpcomingStatement, void> {
    for (const { bind, unnamed, isAfterSync } of this.#input.peekExecutions()) {
      yield {
        statement: bind.statement,
        unnamed: bind.statement === '' ? unnamed : undefined,
        isAfterSync,
        parameters: (description, reading) => this.#parametersOf(bind, description, reading),
      };
    }
  }

  parse({ name, text, typeOids }: Message<'parse'>): MaybePromise<void> {
    const parsing = this.#session.parse(name, text, typeOids, this.#sink);
    if (parsing instanceof Promise) return parsing.then(this.#onParsed);
    this.#out.empty('1');
    return undefined;
  }

  bind(message: BindMessage): MaybePromise<void> {
    const batch = this.#input.mayHaveStatementBehind() ? this.#pipelined.begin(message) : undefined;
    return batch === undefined ? this.#bind(message) : batch.then(this.#onBatchEnd);
  }

  describe({ what, name }: Message<'describe'>): MaybePromise<void> {
    return what === 'S' ? this.#describeStatement(name) : this.#describePortal(name);
  }

  execute({ portal, maxRows }: Message<'execute'>): MaybePromise<void> {
    const isLastBeforeSync = this.#input.isSyncNext();
    this.#sink.useExtendedProtocol(this.#session, this.#formatsOf(portal));
    return this.#session.execute(portal, maxRows, isLastBeforeSync, this.#sink);
  }

  close({ what, name }: Message<'close'>): void {
    if (what === 'S') this.#session.closeStatement(name);
    else {
      this.#session.closePortal(name);
      this.#formats.delete(name);
    }
    this.#out.empty('3');
  }

  readonly #onParsed = (): void => this.#out.empty('1');

  readonly #onBatchEnd = (left: BindMessage | undefined): MaybePromise<void> =>
    left && this.bind(left);

  /** Handles a FunctionCall message, which is like a Parse, Bind, Execute and Sync. */
  callFunction({
    oid,
    formats,
    values,
    resultFormat,
  }: Message<'functionCall'>): MaybePromise<void> {
    const session = this.#session;
    let reading: ReadContext | undefined;
    const decode = (types: readonly SqlType[]): Datum[] => {
      const has = 'function call message contains';
      if (values.count !== types.length)
        throw new SqlError(
          '08P01',
          `${has} ${values.count} arguments but function requires ${types.length}`,
        );
      if (formats.length > 1 && formats.length !== values.count)
        throw new SqlError(
          '08P01',
          `${has} ${formats.length} argument formats but ${values.count} arguments`,
        );
      return this.#decode(types, values, formats, (reading ??= session.reading()));
    };
    this.#sink.useFunctionCall(session, resultFormat);
    return thenMaybe(session.callFunction(oid, decode, this.#sink), () => session.sync());
  }

  /** Outside a transaction block, Sync closes all portals. */
  onSynced(): void {
    if (this.#formats.size > 0 && this.#session.status === 'I') this.#formats.clear();
  }

  /** Handles Bind. After a wait, it starts again with the `description` and `reading` that it already has. */
  #bind(
    message: BindMessage,
    description = this.#session.describeStatement(message.statement),
    reading?: ReadContext,
  ): MaybePromise<void> {
    if (description instanceof Promise) return description.then(this.#bind.bind(this, message));
    if (message.values.count > 0) reading ??= this.#session.reading();
    let parameters: readonly Datum[];
    try {
      parameters = this.#parametersOf(message, description, reading);
    } catch (error) {
      if (!isCatalogWait(error)) throw error;
      return thenMaybe(readCatalog(error), this.#bind.bind(this, message, description, reading));
    }
    const { portal, statement, resultFormats } = message;
    this.#session.bind(
      portal,
      statement,
      parameters,
      statement === '' ? this.#decoderOf(message, description) : undefined,
      parameters.length > 0 ? this.#timeLiterals : undefined,
    );
    if (portal === '') this.#unnamedFormats = resultFormats;
    else this.#formats.set(portal, resultFormats);
    this.#out.empty('2');
    return undefined;
  }

  /** The decoder keeps the message's input chunk alive, so only the unnamed portal gets one. */
  #decoderOf(message: BindMessage, description: PreparedDescription): DecodeParameters | undefined {
    if (message.portal !== '' || message.statement !== '' || message.values.count === 0)
      return undefined;
    return this.#decodeAgain.bind(this, message, description);
  }

  #decodeAgain(
    message: BindMessage,
    { columns, parameterTypes }: PreparedDescription,
    types: readonly SqlType[],
  ): readonly Datum[] | undefined {
    const isFixed = (type: SqlType, i: number): boolean =>
      containsObjectNames(type) ||
      (formatOf(message.formats, i) !== 0 && type.oid !== parameterTypes[i]?.oid);
    if (types.some(isFixed)) return undefined;
    return this.#parametersOf(message, { columns, parameterTypes: types });
  }

  #parametersOf(
    message: BindMessage,
    description: PreparedDescription,
    reading?: ReadContext,
  ): readonly Datum[] {
    const types = description.parameterTypes;
    const { values, formats, resultFormats } = message;
    if (values.count !== types.length) {
      throw new SqlError(
        '08P01',
        `bind message supplies ${values.count} parameters, but prepared statement ` +
          `"${message.statement}" requires ${types.length}`,
      );
    }
    if (formats.length > 1 && formats.length !== values.count) {
      throw new SqlError(
        '08P01',
        `bind message has ${formats.length} parameter formats but ${values.count} parameters`,
      );
    }
    const columnCount = description.columns?.length ?? 0;
    if (resultFormats.length > 1 && resultFormats.length !== columnCount) {
      throw new SqlError(
        '08P01',
        `bind message has ${resultFormats.length} result formats but query has ` +
          `${columnCount} columns`,
      );
    }
    if (types.length === 0) return NO_VALUES;
    return this.#decode(types, values, formats, reading ?? this.#session.reading(), message.portal);
  }

  /** There must be a value for each type. With `portal`, an error names the parameter. */
  #decode(
    types: readonly SqlType[],
    { bytes, start }: WireValues,
    formats: readonly number[],
    reading: ReadContext,
    portal?: string,
  ): Datum[] {
    const { encoding } = this.#input;
    const values = new Array<Datum>(types.length);
    this.#timeLiterals = undefined;
    const { timeLiterals } = this.#session;
    const hasBinary = formats.includes(1);
    for (let i = 0, end = start; i < types.length; i++) {
      const type = types[i] as SqlType;
      const length = bytes.readInt32BE(end);
      const from = end + 4;
      end = from + Math.max(0, length);

      const format = hasBinary ? formatOf(formats, i) : 0;
      try {
        if (length < 0) values[i] = null;
        else if (format === 0) {
          const text = encoding.decode(bytes, from, end);
          const count = timeLiterals.literalCount;
          values[i] = decodeText(type, text, reading);
          if (timeLiterals.literalCount !== count && !containsObjectNames(type))
            (this.#timeLiterals ??= new Map()).set(i, text);
        } else values[i] = decodeBinary(type, bytes.subarray(from, end), encoding);
      } catch (error) {
        if (portal === undefined || !(error instanceof SqlError)) throw error;
        throw withParameterContext(error, portal, i + 1, format);
      }
    }
    return values;
  }

  #formatsOf(portal: string): readonly number[] {
    return portal === '' ? this.#unnamedFormats : (this.#formats.get(portal) ?? NO_FORMATS);
  }

  #describeStatement(name: string): MaybePromise<void> {
    return thenMaybe(this.#session.describeStatement(name), ({ parameterTypes, columns }) => {
      this.#out.parameterDescription(parameterTypes);
      if (columns === undefined) this.#out.empty('n');
      else this.#out.rowDescription(columns, []);
    });
  }

  #describePortal(name: string): MaybePromise<void> {
    return thenMaybe(this.#session.describePortal(name), (columns) => {
      if (columns === undefined) this.#out.empty('n');
      else this.#out.rowDescription(columns, this.#formatsOf(name));
    });
  }
}

/** Adds PostgreSQL's context to an error in decoding a parameter. The context shows `'...'` in place of the value. */
function withParameterContext(
  error: SqlError,
  portal: string,
  number: number,
  format: number,
): SqlError {
  const where = portal === '' ? 'unnamed portal' : `portal "${portal}"`;
  const what = error.facts?.kind === 'trailing bytes' ? ` in bind parameter ${number}` : '';
  return error.with({
    message: error.message + what,
    context: `${where} parameter $${number}${format === 0 ? " = '...'" : ''}`,
  });
}
