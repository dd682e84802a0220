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
import {
  constraintAttributeGrammar,
  applyAttribute,
  invalidAttributeMessage,
} from './constraint-attributes.ts';
import { optionGrammar } from './options.ts';

type IndexParameters = Pick<UniqueConstraint, 'storage' | 'tablespace'>;

export interface TableElements {
  readonly columns: ColumnDefinition[];
  readonly constraints: WrittenConstraint[];
  readonly like: LikeClause[];
}

export function tableGrammar($: Parser) {
  const attributeRules = $.use(constraintAttributeGrammar);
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

    columnStorage: (): string => {
      $.CONSUME(K.storage);
      return valueOf(
        $.OR([{ ALT: () => $.CONSUME(K.default) }, { ALT: () => $.CONSUME(T.ColumnName) }]),
      );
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
      const storage = $.OPTION1(() => $.SUBRULE(rules.columnStorage));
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
      return { name, type, collation, storage, compression, constraints, position };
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
          ALT: () => applyAttribute($, constraints, $.SUBRULE(attributeRules.constraintAttribute)),
        },
      ]);
      if (constraint !== undefined && !$.RECORDING_PHASE) constraints.push(constraint);
    },

    /** Parses NOT NULL, or an attribute such as NOT DEFERRABLE, which modifies the previous constraint. */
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
            $.OPTION(() => {
              $.CONSUME(K.no);
              $.CONSUME(K.inherit);
              $.refuse(position, 'NOT NULL NO INHERIT', 'Use CHECK (... IS NOT NULL) NO INHERIT.');
            });
            return { kind: 'not null', name, position };
          },
        },
        { ALT: () => applyAttribute($, constraints, $.SUBRULE(attributeRules.negatedAttribute)) },
      ]);
    },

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

    /** `(a, b)` or `(a, PERIOD b)` */
    foreignKeyColumns: (): { columns: readonly Identifier[]; hasPeriod: boolean } => {
      $.CONSUME(T.LeftParen);
      const columns = $.list($.SUBRULE(nameRules.identifierList));
      // PERIOD is not reserved, so the list has taken it for a column.
      const period = $.OPTION({
        GATE: () => columns.length > 1 && $.LA(0).tokenType === K.period,
        DEF: () => $.SUBRULE(nameRules.identifier),
      });
      $.CONSUME(T.RightParen);
      if (period === undefined) return { columns, hasPeriod: false };
      return { columns: [...columns.slice(0, -1), period], hasPeriod: true };
    },

    references: (
      name: string | undefined,
      position: number,
      columns: readonly Identifier[],
    ): ForeignKeyConstraint => {
      $.CONSUME(K.references);
      const table = $.SUBRULE(nameRules.qualifiedName);
      const { columns: referenced = [], hasPeriod: referencesPeriod = false } =
        $.OPTION(() => $.SUBRULE(rules.foreignKeyColumns)) ?? {};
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
      return { kind: 'foreign key', name, columns, table, referenced, referencesPeriod, ...rest };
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

    /** GENERATED ... AS IDENTITY, or AS (expr) [STORED | VIRTUAL]. */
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
            const word = $.OPTION1(() =>
              $.OR([{ ALT: () => $.CONSUME(K.stored) }, { ALT: () => $.CONSUME(K.virtual) }]),
            );
            const isVirtual = word?.tokenType !== K.stored;
            return { kind: 'generated', name, expr, isVirtual, position };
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
            const { columns, hasPeriod } = $.SUBRULE(rules.foreignKeyColumns);
            const key = $.SUBRULE(rules.references, { ARGS: [name, position, columns] });
            return { ...key, hasPeriod };
          },
        },
        { ALT: () => $.SUBRULE(rules.excludeConstraint, { ARGS: [name, position] }) },
        {
          ALT: () => {
            $.CONSUME(K.not);
            $.CONSUME(K.null);
            const column = $.SUBRULE(nameRules.identifier);
            return { kind: 'not null', name, column, notValid: false };
          },
        },
      ]);
      const at = $.here();
      const attributes = $.SUBRULE(attributeRules.attributes);
      const mismatch = $.RECORDING_PHASE
        ? undefined
        : invalidAttributeMessage(constraint, attributes);
      if (mismatch !== undefined) $.refuseAs(at, mismatch);
      return { ...constraint, ...attributes };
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

    /** Parses UNIQUE or PRIMARY KEY as a table constraint. */
    tableKey: (name: string | undefined, position: number): UniqueConstraint => {
      const isPrimaryKey = $.SUBRULE(rules.keyWord);
      const nullsNotDistinct = $.SUBRULE(rules.nullsDistinct);
      let columns: readonly Identifier[] = [];
      let include: readonly Identifier[] = [];
      let parameters: IndexParameters = { storage: [] };
      let usingIndex: string | undefined;
      let withoutOverlaps = false;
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
            $.CONSUME(T.LeftParen);
            columns = $.SUBRULE(nameRules.identifierList);
            $.OPTION1(() => {
              $.CONSUME(K.without);
              $.CONSUME(K.overlaps);
              withoutOverlaps = true;
            });
            $.CONSUME(T.RightParen);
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
        withoutOverlaps,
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

function onlyOnDelete(action: ReferentialAction): string {
  return `a column list with ${action.toUpperCase()} is only supported for ON DELETE actions`;
}
