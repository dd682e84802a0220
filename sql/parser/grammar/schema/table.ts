/** The grammar of column definitions and constraints in CREATE TABLE and ALTER TABLE. */
import type { IndexElement } from '../../ast/ast-change.ts';
import { LIKE_OPTIONS } from '../../ast/ast-schema.ts';
import type {
  CheckConstraint,
  ColumnConstraint,
  ColumnDefinition,
  CreateTable,
  ForeignKeyConstraint,
  LikeClause,
  LikeOption,
  ReferentialAction,
  TableConstraint,
  WrittenConstraint,
  UniqueConstraint,
} from '../../ast/ast-schema.ts';
import type { Expr, Identifier, QualifiedName, TypeName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { POWER, expressionGrammar } from '../expressions/expression.ts';
import { typeNameGrammar } from '../expressions/type-names.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { changeGrammar } from '../queries/change.ts';
import { optionGrammar } from './options.ts';

interface Timing {
  readonly deferrable?: boolean;
  readonly initiallyDeferred?: boolean;
}

type IndexParameters = Pick<UniqueConstraint, 'storage' | 'tablespace'>;

/** The attributes that may follow a constraint, in any order. */
interface Attributes {
  deferrable: boolean;
  initiallyDeferred: boolean;
  notValid: boolean;
  noInherit: boolean;
}

export interface TableElements {
  readonly columns: ColumnDefinition[];
  readonly constraints: WrittenConstraint[];
  readonly like: LikeClause[];
}

/**
 * The DEFERRABLE and INITIALLY clauses seen so far for each column constraint, kept to detect conflicting clauses.
 */
const timings = new WeakMap<ColumnConstraint, Timing>();

export function tableGrammar($: Parser) {
  const changeRules = $.use(changeGrammar);
  const expressionRules = $.use(expressionGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const typeNameRules = $.use(typeNameGrammar);

  const rules = $.rules({
    tableElements: (): TableElements => {
      const elements: TableElements = { columns: [], constraints: [], like: [] };
      $.CONSUME(T.LeftParen);
      $.MANY_SEP({
        SEP: T.Comma,
        DEF: () => {
          $.OR([
            {
              GATE: () => isConstraintNext($),
              ALT: () => elements.constraints.push($.SUBRULE(rules.tableConstraint)),
            },
            { ALT: () => elements.like.push($.SUBRULE(rules.likeElement)) },
            { ALT: () => elements.columns.push($.SUBRULE(rules.columnDefinition)) },
          ]);
        },
      });
      $.CONSUME(T.RightParen);
      return elements;
    },

    likeElement: (): LikeClause => {
      const position = $.CONSUME(K.like).startOffset;
      const source = $.SUBRULE(nameRules.qualifiedName);
      let options: readonly LikeOption[] = [];
      $.MANY(() => {
        const isIncluded = $.OR([
          { ALT: () => ($.CONSUME(K.including), true) },
          { ALT: () => ($.CONSUME(K.excluding), false) },
        ]);
        const word = $.CONSUME(T.ColumnLabel);
        const named = LIKE_OPTIONS.filter((option) => [option, 'all'].includes(valueOf(word)));
        if (named.length === 0 && !$.RECORDING_PHASE) throw $.syntaxErrorAt(word);
        const others = options.filter((option) => !named.includes(option));
        options = isIncluded ? [...others, ...named] : others;
      });
      return { source, options, position };
    },

    compression: (): string => {
      $.CONSUME(K.compression);
      return valueOf(
        $.OR([{ ALT: () => $.CONSUME(K.default) }, { ALT: () => $.CONSUME(T.ColumnName) }]),
      );
    },

    columnDefinition: (): ColumnDefinition => {
      const column = $.SUBRULE(nameRules.identifier);
      const type = $.SUBRULE(typeNameRules.typeName);
      const compression = $.OPTION(() => $.SUBRULE(rules.compression));
      let collation: QualifiedName | undefined;
      const constraints: ColumnConstraint[] = [];
      $.MANY(() => {
        $.OR([
          {
            ALT: () => {
              const { startOffset: position } = $.CONSUME(K.collate);
              collation = { ...$.SUBRULE(nameRules.qualifiedName), position };
            },
          },
          {
            ALT: () => {
              $.SUBRULE(rules.columnConstraint, { ARGS: [column, constraints] });
            },
          },
        ]);
      });
      const { name, position } = column;
      return { name, type, collation, compression, constraints, position };
    },

    constraintName: (): string => {
      $.CONSUME(K.constraint);
      return $.SUBRULE(nameRules.identifier).name;
    },

    /**
     * Appends a column constraint to `constraints`. A clause such as DEFERRABLE modifies the previous constraint
     * instead.
     */
    columnConstraint: (column: Identifier, constraints: ColumnConstraint[]): void => {
      const position = $.here();
      const name = $.OPTION(() => $.SUBRULE(rules.constraintName));
      const constraint = $.OR<ColumnConstraint | undefined>([
        {
          ALT: () => {
            $.CONSUME(K.null);
            return { kind: 'null constraint', name, position };
          },
        },
        { ALT: () => $.SUBRULE(rules.notConstraint, { ARGS: [name, position, constraints] }) },
        {
          ALT: () => {
            $.CONSUME(K.default);
            const expr = $.SUBRULE(expressionRules.expression, { ARGS: [POWER.is, true] });
            return { kind: 'column default', name, expr, position };
          },
        },
        { ALT: () => $.SUBRULE(rules.checkConstraint, { ARGS: [name, position] }) },
        { ALT: () => $.SUBRULE(rules.keyConstraint, { ARGS: [name, position, column] }) },
        {
          ALT: () => {
            return $.SUBRULE(rules.references, { ARGS: [name, position, [column]] });
          },
        },
        { ALT: () => $.SUBRULE(rules.generatedConstraint, { ARGS: [name, position] }) },
        {
          ALT: () => {
            const deferrable = $.SUBRULE(rules.timing);
            applyTiming($, constraints, deferrable);
            return undefined;
          },
        },
      ]);
      if (constraint !== undefined && !$.RECORDING_PHASE) constraints.push(constraint);
    },

    /** Parses NOT NULL, or NOT DEFERRABLE, which modifies the previous constraint. */
    notConstraint: (
      name: string | undefined,
      position: number,
      constraints: ColumnConstraint[],
    ): ColumnConstraint | undefined => {
      $.CONSUME(K.not);
      return $.OR<ColumnConstraint | undefined>([
        {
          ALT: () => {
            $.CONSUME(K.null);
            return { kind: 'not null', name, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.deferrable);
            applyTiming($, constraints, { deferrable: false });
            return undefined;
          },
        },
      ]);
    },

    /** DEFERRABLE, INITIALLY DEFERRED, INITIALLY IMMEDIATE */
    timing: (): Timing =>
      $.OR<Timing>([
        { ALT: () => ($.CONSUME(K.deferrable), { deferrable: true }) },
        {
          ALT: () => {
            $.CONSUME(K.initially);
            return $.OR1<Timing>([
              { ALT: () => ($.CONSUME(K.immediate), { initiallyDeferred: false }) },
              {
                ALT: () => ($.CONSUME(K.deferred), { deferrable: true, initiallyDeferred: true }),
              },
            ]);
          },
        },
      ]),

    checkConstraint: (name: string | undefined, position: number): CheckConstraint => {
      $.CONSUME(K.check);
      $.CONSUME(T.LeftParen);
      const expr = $.SUBRULE(expressionRules.expr);
      $.CONSUME(T.RightParen);
      const noInherit = $.OPTION(() => {
        $.CONSUME(K.no);
        $.CONSUME(K.inherit);
        return true;
      });
      return {
        kind: 'check',
        name,
        expr,
        noInherit: noInherit === true,
        notValid: false,
        position,
      };
    },

    /** Parses UNIQUE or PRIMARY KEY as a column constraint. */
    keyConstraint: (
      name: string | undefined,
      position: number,
      column: Identifier,
    ): UniqueConstraint => {
      const isPrimaryKey = $.SUBRULE(rules.keyWord);
      const nullsNotDistinct = $.SUBRULE(rules.nullsDistinct);
      const parameters = $.SUBRULE(rules.indexParameters);
      return {
        kind: 'unique',
        name,
        isPrimaryKey,
        columns: [column],
        include: [],
        nullsNotDistinct,
        usingIndex: undefined,
        ...parameters,
        deferrable: false,
        initiallyDeferred: false,
        position,
      };
    },

    /** Returns true for PRIMARY KEY and false for UNIQUE. */
    keyWord: (): boolean =>
      $.OR([
        { ALT: () => ($.CONSUME(K.unique), false) },
        {
          ALT: () => {
            $.CONSUME(K.primary);
            $.CONSUME(K.key);
            return true;
          },
        },
      ]),

    nullsDistinct: (): boolean => {
      let notDistinct = false;
      $.OPTION(() => {
        $.CONSUME(K.nulls);
        notDistinct = $.OPTION1(() => $.CONSUME(K.not)) !== undefined;
        $.CONSUME(K.distinct);
      });
      return notDistinct;
    },

    /** `WITH (...) USING INDEX TABLESPACE t` */
    indexParameters: (): IndexParameters => {
      const storage = $.OPTION(() => {
        $.CONSUME(K.with);
        return $.SUBRULE(optionRules.storageParameters);
      });
      const tablespace = $.OPTION1(() => {
        $.CONSUME(K.using);
        $.CONSUME(K.index);
        $.CONSUME(K.tablespace);
        return $.SUBRULE(nameRules.identifier).name;
      });
      return { storage: storage ?? [], tablespace };
    },

    references: (
      name: string | undefined,
      position: number,
      columns: readonly Identifier[],
    ): ForeignKeyConstraint => {
      $.CONSUME(K.references);
      const table = $.SUBRULE(nameRules.qualifiedName);
      const referenced = $.OPTION(() => $.SUBRULE(nameRules.parenthesizedNames)) ?? [];
      const match =
        $.OPTION1(() => {
          const at = $.CONSUME(K.match).startOffset;
          return $.OR<ForeignKeyConstraint['match']>([
            { ALT: () => ($.CONSUME(K.simple), 'simple') },
            { ALT: () => ($.CONSUME(K.full), 'full') },
            {
              ALT: () => {
                $.CONSUME(K.partial);
                $.refuseAs(at, 'MATCH PARTIAL not yet implemented');
                return 'full';
              },
            },
          ]);
        }) ?? 'simple';
      let onDelete: ReferentialAction = 'no action';
      let onUpdate: ReferentialAction = 'no action';
      let setColumns: readonly Identifier[] = [];
      $.MANY(() => {
        const at = $.CONSUME(K.on).startOffset;
        const isDelete = $.OR1([
          { ALT: () => ($.CONSUME(K.delete), true) },
          { ALT: () => ($.CONSUME(K.update), false) },
        ]);
        const { action, columns: set } = $.SUBRULE(rules.referentialAction);
        if (isDelete) [onDelete, setColumns] = [action, set];
        else onUpdate = action;
        if (!isDelete && set.length > 0) $.refuseAs(at, onlyOnDelete(action));
      });
      const timing = { deferrable: false, initiallyDeferred: false, notValid: false };
      const rest = { match, onDelete, onUpdate, setColumns, ...timing, position };
      return { kind: 'foreign key', name, columns, table, referenced, ...rest };
    },

    referentialAction: (): {
      action: ReferentialAction;
      columns: readonly Identifier[];
    } => {
      let columns: readonly Identifier[] = [];
      const action = $.OR<ReferentialAction>([
        {
          ALT: () => {
            $.CONSUME(K.no);
            $.CONSUME(K.action);
            return 'no action';
          },
        },
        { ALT: () => ($.CONSUME(K.restrict), 'restrict') },
        { ALT: () => ($.CONSUME(K.cascade), 'cascade') },
        {
          ALT: () => {
            $.CONSUME(K.set);
            const isNull = $.OR1([
              { ALT: () => ($.CONSUME(K.null), true) },
              { ALT: () => ($.CONSUME(K.default), false) },
            ]);
            columns = $.OPTION(() => $.SUBRULE(nameRules.parenthesizedNames)) ?? [];
            return isNull ? 'set null' : 'set default';
          },
        },
      ]);
      return { action, columns };
    },

    /** Returns true for ALWAYS and false for BY DEFAULT. */
    identityKind: (): boolean =>
      $.OR([
        { ALT: () => ($.CONSUME(K.always), true) },
        {
          ALT: () => {
            $.CONSUME(K.by);
            $.CONSUME(K.default);
            return false;
          },
        },
      ]),

    /** GENERATED ... AS IDENTITY, or AS (expr) STORED. */
    generatedConstraint: (name: string | undefined, position: number): ColumnConstraint => {
      $.CONSUME(K.generated);
      const always = $.SUBRULE(rules.identityKind);
      $.CONSUME(K.as);
      return $.OR1<ColumnConstraint>([
        {
          ALT: () => {
            $.CONSUME(K.identity);
            const options = $.OPTION(() => {
              $.CONSUME(T.LeftParen);
              const list = $.SUBRULE(optionRules.sequenceOptions);
              $.CONSUME(T.RightParen);
              return list;
            });
            return { kind: 'identity', name, always, options: options ?? [], position };
          },
        },
        {
          ALT: () => {
            const at = $.CONSUME1(T.LeftParen).startOffset;
            if (!always && !$.RECORDING_PHASE) {
              const message = 'for a generated column, GENERATED ALWAYS must be specified';
              throw $.errorAt(at, message);
            }
            const expr: Expr = $.SUBRULE(expressionRules.expr);
            $.CONSUME1(T.RightParen);
            $.CONSUME(K.stored);
            return { kind: 'generated', name, expr, position };
          },
        },
      ]);
    },

    tableConstraint: (): WrittenConstraint => {
      const position = $.here();
      const name = $.OPTION(() => $.SUBRULE(rules.constraintName));
      const constraint = $.OR<WrittenConstraint>([
        { ALT: () => $.SUBRULE(rules.checkConstraint, { ARGS: [name, position] }) },
        { ALT: () => $.SUBRULE(rules.tableKey, { ARGS: [name, position] }) },
        {
          ALT: () => {
            $.CONSUME(K.foreign);
            $.CONSUME(K.key);
            const columns = $.SUBRULE(nameRules.parenthesizedNames);
            return $.SUBRULE(rules.references, { ARGS: [name, position, columns] });
          },
        },
        { ALT: () => $.SUBRULE(rules.excludeConstraint, { ARGS: [name, position] }) },
        {
          ALT: () => {
            $.CONSUME(K.not);
            $.CONSUME(K.null);
            return { kind: 'not null', column: $.SUBRULE(nameRules.identifier) };
          },
        },
      ]);
      const at = $.here();
      const attributes = $.SUBRULE(rules.attributes);
      const mismatch = $.RECORDING_PHASE
        ? undefined
        : invalidAttributeMessage(constraint, attributes);
      if (mismatch !== undefined) $.refuseAs(at, mismatch);
      if (constraint.kind === 'not null') return constraint;
      if (constraint.kind === 'check') {
        const { notValid, noInherit } = attributes;
        return { ...constraint, notValid, noInherit: constraint.noInherit || noInherit };
      }
      const { deferrable, initiallyDeferred, notValid } = attributes;
      return constraint.kind !== 'foreign key'
        ? { ...constraint, deferrable, initiallyDeferred }
        : { ...constraint, deferrable, initiallyDeferred, notValid };
    },

    excludeConstraint: (name: string | undefined, position: number): TableConstraint => {
      $.CONSUME(K.exclude);
      const method = $.OPTION(() => {
        $.CONSUME(K.using);
        return $.SUBRULE(nameRules.identifier).name;
      });
      const elements: IndexElement[] = [];
      const operators: string[] = [];
      $.CONSUME(T.LeftParen);
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          elements.push($.SUBRULE(changeRules.indexElement));
          $.CONSUME(K.with);
          $.OR([
            { ALT: () => operators.push($.SUBRULE(expressionRules.operatorName).symbol) },
            { ALT: () => operators.push(valueOf($.CONSUME(T.InfixOperator))) },
          ]);
        },
      });
      $.CONSUME(T.RightParen);
      const include = $.OPTION1(() => $.SUBRULE(rules.includeClause)) ?? [];
      const parameters = $.SUBRULE(rules.indexParameters);
      const where = $.OPTION2(() => {
        $.CONSUME(K.where);
        $.CONSUME1(T.LeftParen);
        const condition: Expr = $.SUBRULE(expressionRules.expr);
        $.CONSUME1(T.RightParen);
        return condition;
      });
      const index = {
        method: method ?? 'btree',
        elements,
        operators,
        include,
        ...parameters,
        where,
      };
      return {
        kind: 'exclude',
        name,
        ...index,
        deferrable: false,
        initiallyDeferred: false,
        position,
      };
    },

    attributes: (): Attributes => {
      const attributes = noAttributes();
      let timing: Timing = {};
      $.MANY(() => {
        $.OR<unknown>([
          { ALT: () => (timing = combineTimings($, timing, $.SUBRULE(rules.timing))) },
          {
            ALT: () => {
              $.CONSUME(K.no);
              $.CONSUME(K.inherit);
              attributes.noInherit = true;
            },
          },
          {
            ALT: () => {
              $.CONSUME(K.not);
              $.OR1([
                {
                  ALT: () => {
                    $.CONSUME(K.deferrable);
                    timing = combineTimings($, timing, { deferrable: false });
                  },
                },
                {
                  ALT: () => {
                    $.CONSUME(K.valid);
                    attributes.notValid = true;
                  },
                },
              ]);
            },
          },
        ]);
      });
      return { ...attributes, ...timing };
    },

    /** Parses UNIQUE or PRIMARY KEY as a table constraint. */
    tableKey: (name: string | undefined, position: number): UniqueConstraint => {
      const isPrimaryKey = $.SUBRULE(rules.keyWord);
      const nullsNotDistinct = $.SUBRULE(rules.nullsDistinct);
      let columns: readonly Identifier[] = [];
      let include: readonly Identifier[] = [];
      let parameters: IndexParameters = { storage: [] };
      let usingIndex: string | undefined;
      $.OR([
        {
          ALT: () => {
            $.CONSUME(K.using);
            $.CONSUME(K.index);
            usingIndex = $.SUBRULE(nameRules.identifier).name;
          },
        },
        {
          ALT: () => {
            columns = $.SUBRULE(nameRules.parenthesizedNames);
            include = $.OPTION(() => $.SUBRULE(rules.includeClause)) ?? [];
            parameters = $.SUBRULE(rules.indexParameters);
          },
        },
      ]);
      return {
        kind: 'unique',
        name,
        isPrimaryKey,
        columns,
        include,
        nullsNotDistinct,
        usingIndex,
        ...parameters,
        deferrable: false,
        initiallyDeferred: false,
        position,
      };
    },

    includeClause: (): Identifier[] => {
      $.CONSUME(K.include);
      return $.SUBRULE(nameRules.parenthesizedNames);
    },

    onCommit: (): CreateTable['onCommit'] => {
      $.CONSUME(K.on);
      $.CONSUME(K.commit);
      return $.OR<CreateTable['onCommit']>([
        { ALT: () => ($.CONSUME(K.drop), 'drop') },
        {
          ALT: () => {
            $.CONSUME(K.preserve);
            $.CONSUME(K.rows);
            return 'preserve rows';
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.delete);
            $.CONSUME1(K.rows);
            return 'delete rows';
          },
        },
      ]);
    },

    /** `AS type` of a sequence. */
    asType: (): TypeName => {
      $.CONSUME(K.as);
      return $.SUBRULE(typeNameRules.typeName);
    },
  });
  return rules;
}

/** Distinguishes an EXCLUDE constraint from a column named `exclude`. */
export function isConstraintNext($: Parser): boolean {
  return !$.isNext(K.exclude) || $.isSecond(K.using) || $.isSecond(T.LeftParen);
}

function applyTiming($: Parser, constraints: ColumnConstraint[], timing: Timing): void {
  if ($.RECORDING_PHASE) return;
  const last = constraints.at(-1);
  if (last?.kind !== 'unique' && last?.kind !== 'foreign key') {
    throw $.errorAt($.LA(0).startOffset, 'misplaced DEFERRABLE clause');
  }
  const earlier = timings.get(last) ?? {};
  const changed = { ...last, ...timing };
  timings.set(changed, combineTimings($, earlier, timing));
  constraints[constraints.length - 1] = changed;
}

function combineTimings($: Parser, before: Timing, next: Timing): Timing {
  const all = { ...before, ...next };
  const keys = ['deferrable', 'initiallyDeferred'] as const;
  if ($.RECORDING_PHASE || keys.every((key) => (before[key] ?? all[key]) === all[key])) return all;
  const message =
    all.initiallyDeferred === true && before.initiallyDeferred !== false
      ? 'constraint declared INITIALLY DEFERRED must be DEFERRABLE'
      : 'conflicting constraint properties';
  throw $.errorAt($.LA(0).startOffset, message);
}

function onlyOnDelete(action: ReferentialAction): string {
  return `a column list with ${action.toUpperCase()} is only supported for ON DELETE actions`;
}

function noAttributes(): Attributes {
  return { deferrable: false, initiallyDeferred: false, notValid: false, noInherit: false };
}

/** Returns an error message if the constraint has an attribute that its kind does not allow. */
function invalidAttributeMessage(
  constraint: WrittenConstraint,
  given: Attributes,
): string | undefined {
  const { kind } = constraint;
  const name = kind === 'unique' && constraint.isPrimaryKey ? 'PRIMARY KEY' : kind.toUpperCase();
  const cannot = (attribute: string): string => `${name} constraints cannot be marked ${attribute}`;
  if (given.deferrable && (kind === 'check' || kind === 'not null')) return cannot('DEFERRABLE');
  if (kind === 'check') return undefined;
  if (given.notValid && kind !== 'foreign key') return cannot('NOT VALID');
  return given.noInherit ? cannot('NO INHERIT') : undefined;
}
