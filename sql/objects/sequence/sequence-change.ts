/** CREATE SEQUENCE, ALTER SEQUENCE, and the sequences of SERIAL and identity columns. */
import type { Steps } from '../../../base/steps.ts';
import type {
  ColumnDescriptor,
  ColumnPlace,
  SequenceDescriptor,
} from '../../catalog/descriptors.ts';
import { ownedSequenceIds, withOwnedSequences } from '../../catalog/descriptors.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { NO_TYPES, resolveTypeName } from '../../catalog/types/type-names.ts';
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import { alterObject, moveOf } from '../../ddl/alter-object.ts';
import { edgesAround } from '../../ddl/dependency-graph.ts';
import {
  SqlError,
  syntaxError,
  undefinedTable,
  invalidParameterValue,
} from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AlterSequence, CreateSequence, SequenceOption } from '../../parser/ast/ast-schema.ts';
import { relationOfText } from '../../parser/names/relation-names.ts';
import { parseExpression } from '../../parser/parse.ts';
import { type SqlType, INT8, isIntegerType } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import { decodeText } from '../../types/text-format.ts';
import { changeTable, tableWithId } from '../table/partitions/inheritance-links.ts';
import { ownedBy } from '../role/owners.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';
import { schemaOfNew } from '../../ddl/temporary-objects.ts';
import { changeSequence, lockSequence, restartSequence } from './stored-sequences.ts';

const BOUNDS: ReadonlyMap<string, readonly [bigint, bigint]> = new Map([
  ['int2', [-32768n, 32767n]],
  ['int4', [-2147483648n, 2147483647n]],
  ['int8', [-9223372036854775808n, 9223372036854775807n]],
]);

export function* createSequence(editor: SchemaEditor, statement: CreateSequence): Steps<void> {
  const { name } = statement;
  const schema = yield* schemaOfNew(
    editor,
    name,
    statement.isTemporary ? 'temporary' : 'permanent',
  );
  yield* editor.requireCreatePrivilege(schema);
  if (yield* editor.isRelationNameTaken(schema, name.name)) {
    if (!statement.ifNotExists) yield* editor.requireFreeName(schema, name.name);
    editor.ports.notice('42P07', `relation "${name.name}" already exists, skipping`);
    return;
  }
  const type = statement.type === undefined ? INT8 : resolveTypeName(statement.type, NO_TYPES);
  if (!isIntegerType(type)) throw notForSequence();
  refuseSequenceName(statement.options);
  yield* writeSequence(editor, {
    schema,
    name: name.name,
    type,
    options: statement.options,
    ownedBy: undefined,
  });
}

export function* alterSequence(editor: SchemaEditor, statement: AlterSequence): Steps<void> {
  const { name, change, ifExists, options } = statement;
  const found = yield* editor.find(name);
  if (found === undefined) {
    const message = `relation "${name.name}" does not exist`;
    if (!ifExists) throw yield* editor.notFoundError(name);
    editor.ports.notice('00000', `${message}, skipping`);
    return;
  }
  const { descriptor } = found;
  if (descriptor.kind !== 'sequence') {
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name.name}" is not a sequence`);
  }
  if (change !== undefined) {
    yield* alterObject(editor, descriptor, moveOf(change));
    return;
  }
  yield* editor.requireOwner(descriptor);
  const type =
    statement.type === undefined ? descriptor.type : resolveTypeName(statement.type, NO_TYPES);
  yield* changeOptions(editor, descriptor, type, options);
}

export function* changeOptions(
  editor: SchemaEditor,
  sequence: SequenceDescriptor,
  type: SqlType,
  list: readonly SequenceOption[],
): Steps<void> {
  if (!isIntegerType(type)) throw notForSequence();
  refuseSequenceName(list);
  const options = optionsOf(editor, list);
  const numbers = sequenceNumbers(options, type, sequence);
  if (type.oid !== sequence.type.oid || list.some(({ name }) => name !== 'owned by')) {
    const now = yield* lockSequence(editor, sequence);
    const restart = { last: BigInt(options.get('restart') ?? numbers.start), isCalled: false };
    const state = options.has('restart') ? restart : now;
    checkWithin('RESTART', state.last, numbers);
    // The transaction continues with a copy of the sequence's state, so its own `nextval` does not wait for the lock
    // that it has just taken.
    const changed = yield* restartSequence(editor, sequence, {
      ...numbers,
      type,
      first: state.last,
    });
    // An earlier run of an online schema change may have stored another value in the same copy.
    const isRepeated = editor.ports.repeatedIds?.isNew(sequence.id) === false;
    if (state.isCalled || isRepeated) yield* editor.ports.setLastNumber(changed, state);
  }
  const owner = options.get('owned by');
  if (owner === undefined) return;
  const changed = yield* editor.ports.catalog.descriptorInTxn(sequence.id);
  if (changed?.kind === 'sequence') yield* setOwner(editor, changed, owner);
}

/** Applies OWNED BY to a sequence. `owner` is the text `table.column` or `none`. */
function* setOwner(
  editor: SchemaEditor,
  sequence: SequenceDescriptor,
  owner: string,
): Steps<SequenceDescriptor> {
  const identity = (yield* edgesAround(editor, sequence.id)).find(
    ({ type }) => type === 'internal',
  );
  if (identity !== undefined) {
    const table = yield* tableWithId(editor, identity.to.id);
    throw new SqlError(
      SQLSTATE.FEATURE_NOT_SUPPORTED,
      'cannot change ownership of identity sequence',
      { detail: `Sequence "${sequence.name}" is linked to table "${table.name}".` },
    );
  }
  const written = parseExpression(owner);
  const parts = written.kind === 'column ref' ? written.parts : [];
  const [name = '', table, schema] = parts.slice(-3).reverse();
  let ownedBy: ColumnPlace | undefined;
  if (table === undefined) {
    if (name !== 'none') {
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'invalid OWNED BY option', {
        hint: 'Specify OWNED BY table.column or OWNED BY NONE.',
      });
    }
    yield* disown(editor, sequence);
  } else {
    const place = { schema, name: table, catalog: undefined, position: 0 };
    const found = yield* editor.findTable(place);
    if (found === undefined) throw undefinedTable(writtenName(place));
    if (ownerOf(found) !== ownerOf(sequence)) {
      throw new SqlError(
        SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
        'sequence must have same owner as table it is linked to',
      );
    }
    if (found.schema !== sequence.schema) throw inOtherSchema();
    const { id: columnId } = TableBuilder.change(found).requireColumn(name);
    yield* disown(editor, sequence);
    // Read the table again, because `disown` may have changed it.
    const now = yield* editor.ports.catalog.descriptorInTxn(found.id);
    const builder = TableBuilder.change(now?.kind === 'table' ? now : found);
    const column = builder.requireColumn(name);
    builder.replaceColumn(withOwnedSequences(column, [...ownedSequenceIds(column), sequence.id]));
    yield* editor.write(builder.finish());
    ownedBy = { tableId: found.id, columnId };
  }
  return yield* changeSequence(editor, sequence, { ownedBy });
}

/** Removes the sequence from the column that owns it. */
export function* disown(editor: SchemaEditor, { id, ownedBy }: SequenceDescriptor): Steps<void> {
  if (ownedBy === undefined) return;
  yield* changeTable(editor, ownedBy.tableId, (builder) => {
    const column = builder.columns.find((each) => each.id === ownedBy.columnId);
    if (column === undefined) return;
    builder.replaceColumn(
      withOwnedSequences(
        column,
        ownedSequenceIds(column).filter((other) => other !== id),
      ),
    );
  });
}

function inOtherSchema(): SqlError {
  const message = 'sequence must be in same schema as table it is linked to';
  return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
}

/** Rejects the SEQUENCE NAME option, which is valid only for a new identity column. */
function refuseSequenceName(options: readonly SequenceOption[]): void {
  if (options.every(({ name }) => name !== 'sequence name')) return;
  throw syntaxError('invalid sequence option SEQUENCE NAME');
}

function notForSequence(): SqlError {
  return invalidParameterValue('sequence type must be smallint, integer, or bigint');
}

interface OwnedSequence {
  readonly schema: string;
  readonly table: string;
  readonly tableId: number;
  readonly column: ColumnDescriptor;
  readonly options: readonly SequenceOption[];
  /** OID of the role that owns the table. */
  readonly owner: number;
}

export function* createOwnedSequence(
  editor: SchemaEditor,
  { schema, table, tableId, column, options, owner }: OwnedSequence,
): Steps<SequenceDescriptor> {
  const parts = { table, columns: [column.name], label: 'seq' };
  const named = options.find((option) => option.name === 'sequence name')?.value;
  const { schema: wanted = schema, name: given } = named === undefined ? {} : relationOfText(named);
  if (wanted !== schema) throw inOtherSchema();
  if (given !== undefined) yield* editor.requireFreeName(schema, given);
  const name = given ?? (yield* editor.freeName(schema, parts));
  const ownedBy = { tableId, columnId: column.id };
  return yield* writeSequence(editor, {
    schema,
    name,
    type: column.type,
    options,
    ownedBy,

    owner,
  });
}

interface NewSequence {
  readonly schema: string;
  readonly name: string;
  readonly type: SqlType;
  readonly options: readonly SequenceOption[];
  readonly ownedBy: ColumnPlace | undefined;

  /** OID of the owning role. Defaults to the current user. */
  readonly owner?: number | undefined;
}

function* writeSequence(editor: SchemaEditor, sequence: NewSequence): Steps<SequenceDescriptor> {
  const { schema, name, type } = sequence;
  const options = optionsOf(editor, sequence.options);
  const numbers = sequenceNumbers(options, type);
  const restart = options.get('restart');
  const first = restart === undefined ? undefined : BigInt(restart);
  if (first !== undefined) checkWithin('RESTART', first, numbers);
  const owned = yield* ownedBy(editor, sequence.owner ?? editor.ports.user.oid, 'S', schema);
  const descriptor: SequenceDescriptor = {
    ...owned,
    kind: 'sequence',
    schema,
    name,
    type,

    version: 1,
    ownedBy: sequence.ownedBy,
    id: yield* editor.newObjectId(schema),
    stateId: editor.newStateId(),
    ...numbers,
    ...(first === undefined ? {} : { first }),
  };
  yield* editor.write(descriptor);
  yield* editor.takeName(schema, name, { kind: 'sequence', id: descriptor.id });
  const owner = options.get('owned by');
  if (owner === undefined) return descriptor;
  return yield* setOwner(editor, descriptor, owner);
}

type SequenceNumbers = Pick<
  SequenceDescriptor,
  'start' | 'increment' | 'min' | 'max' | 'cache' | 'cycles' | 'isUnordered'
>;

type Options = ReadonlyMap<string, string | undefined>;

/** Maps the NO form of an option to the option's name. */
const OPTION_NAMES: ReadonlyMap<string, string> = new Map([
  ['no minvalue', 'minvalue'],
  ['no maxvalue', 'maxvalue'],
  ['no cycle', 'cycle'],
]);

/** Options whose value is a name. The values of all other options are bigints. */
const NAMING_OPTIONS: ReadonlySet<string> = new Set(['owned by', 'sequence name']);

/**
 * Returns the options keyed by name, and rejects duplicates. The value is undefined for the NO form and for RESTART
 * without a number.
 */
function optionsOf(editor: SchemaEditor, list: readonly SequenceOption[]): Options {
  const values = new Map<string, string | undefined>();
  for (const option of list) {
    const name = OPTION_NAMES.get(option.name) ?? option.name;
    if (values.has(name)) {
      editor.ports.at(option.position, () => {
        throw syntaxError('conflicting or redundant options');
      });
    }
    if (option.value !== undefined && !NAMING_OPTIONS.has(name))
      decodeText(INT8, option.value, FOLD_CONTEXT);
    values.set(name, option.name === 'cycle' || option.isOrdered === true ? 'yes' : option.value);
  }
  return values;
}

/**
 * Computes and validates the numeric parameters of a sequence. For ALTER SEQUENCE, `before` supplies the parameters
 * that the options do not set.
 */
function sequenceNumbers(
  options: Options,
  type: SqlType,
  before?: SequenceDescriptor,
): SequenceNumbers {
  const number = (name: string): bigint | undefined => {
    const text = options.get(name);
    return text === undefined ? undefined : BigInt(text);
  };
  const [lowest, highest] = boundsOf(type);
  const increment = number('increment') ?? before?.increment ?? 1n;
  if (increment === 0n) throw invalidParameterValue('INCREMENT must not be zero');
  const isAscending = increment > 0n;
  // When the type changes, a bound that equaled the limit of the old type becomes the limit of the new type.
  const [wasLowest, wasHighest] = boundsOf(before?.type ?? type);
  const isNewType = before !== undefined && before.type.name !== type.name;
  const oldMin = options.has('minvalue') ? undefined : before?.min;
  const oldMax = options.has('maxvalue') ? undefined : before?.max;
  const min =
    number('minvalue') ??
    (isNewType && before.min === wasLowest ? lowest : (oldMin ?? (isAscending ? 1n : lowest)));
  const max =
    number('maxvalue') ??
    (isNewType && before.max === wasHighest ? highest : (oldMax ?? (isAscending ? highest : -1n)));
  if (max > highest || max < lowest) {
    throw invalidParameterValue(
      `MAXVALUE (${max}) is out of range for sequence data type ${displayName(type)}`,
    );
  }
  if (min < lowest || min > highest) {
    throw invalidParameterValue(
      `MINVALUE (${min}) is out of range for sequence data type ${displayName(type)}`,
    );
  }
  if (min >= max)
    throw invalidParameterValue(`MINVALUE (${min}) must be less than MAXVALUE (${max})`);
  const start = number('start') ?? before?.start ?? (isAscending ? min : max);
  checkWithin('START', start, { min, max });
  const cache = number('cache') ?? before?.cache ?? 1n;
  if (cache <= 0n) throw invalidParameterValue(`CACHE (${cache}) must be greater than zero`);
  const cycles = options.has('cycle') ? options.get('cycle') !== undefined : before?.cycles;
  const numbers = { start, increment, min, max, cache, cycles: cycles ?? false };
  if (!options.has('order')) return numbers;
  return { ...numbers, isUnordered: options.get('order') === undefined ? true : undefined };
}

function boundsOf(type: SqlType): readonly [bigint, bigint] {
  return BOUNDS.get(type.name) ?? [0n, 0n];
}

function checkWithin(
  what: string,
  value: bigint,
  { min, max }: { readonly min: bigint; readonly max: bigint },
): void {
  if (value < min)
    throw invalidParameterValue(`${what} value (${value}) cannot be less than MINVALUE (${min})`);
  if (value > max) {
    throw invalidParameterValue(
      `${what} value (${value}) cannot be greater than MAXVALUE (${max})`,
    );
  }
}
