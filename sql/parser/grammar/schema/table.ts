/** The grammar of column definitions and constraints in CREATE TABLE and ALTER TABLE. */
import type { Expr, Identifier, QualifiedName, TypeName } from '../../ast/ast.ts';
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
  UniqueConstraint,
} from '../../ast/ast-schema.ts';
import { OptionGrammar } from './options.ts';
import { POWER } from '../expressions/expression.ts';
import { LIKE_OPTIONS } from '../../ast/ast-schema.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import type { IndexElement } from '../../ast/ast-change.ts';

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
  readonly constraints: TableConstraint[];
  readonly like: LikeClause[];
}

export abstract class TableGrammar extends OptionGrammar {
  protected readonly tableElements: Rule<TableElements> = this.RULE(
    'tableElements',
    (): TableElements => {
      const elements: TableElements = { columns: [], constraints: [], like: [] };
      this.CONSUME(T.LeftParen);
      this.MANY_SEP({
        SEP: T.Comma,
        DEF: () => {
          this.OR([
            {
              GATE: () => this.isConstraintNext(),
              ALT: () => elements.constraints.push(this.SUBRULE(this.tableConstraint)),
            },
            { ALT: () => elements.like.push(this.SUBRULE(this.likeElement)) },
            { ALT: () => elements.columns.push(this.SUBRULE(this.columnDefinition)) },
          ]);
        },
      });
      this.CONSUME(T.RightParen);
      return elements;
    },
  );

  /** Distinguishes an EXCLUDE constraint from a column named `exclude`. */
  protected isConstraintNext(): boolean {
    return !this.isNext(K.exclude) || this.isSecond(K.using) || this.isSecond(T.LeftParen);
  }

  protected readonly likeElement: Rule<LikeClause> = this.RULE('likeElement', (): LikeClause => {
    const position = this.CONSUME(K.like).startOffset;
    const source = this.SUBRULE(this.qualifiedName);
    let options: readonly LikeOption[] = [];
    this.MANY(() => {
      const isIncluded = this.OR([
        { ALT: () => (this.CONSUME(K.including), true) },
        { ALT: () => (this.CONSUME(K.excluding), false) },
      ]);
      const word = this.CONSUME(T.ColumnLabel);
      const named = LIKE_OPTIONS.filter((option) => [option, 'all'].includes(valueOf(word)));
      if (named.length === 0 && !this.RECORDING_PHASE) throw this.syntaxErrorAt(word);
      const others = options.filter((option) => !named.includes(option));
      options = isIncluded ? [...others, ...named] : others;
    });
    return { source, options, position };
  });

  protected readonly compression: Rule<string> = this.RULE('compression', (): string => {
    this.CONSUME(K.compression);
    return valueOf(
      this.OR([{ ALT: () => this.CONSUME(K.default) }, { ALT: () => this.CONSUME(T.ColumnName) }]),
    );
  });

  protected readonly columnDefinition: Rule<ColumnDefinition> = this.RULE(
    'columnDefinition',
    (): ColumnDefinition => {
      const column = this.SUBRULE(this.identifier);
      const type = this.SUBRULE(this.typeName);
      const compression = this.OPTION(() => this.SUBRULE(this.compression));
      let collation: QualifiedName | undefined;
      const constraints: ColumnConstraint[] = [];
      this.MANY(() => {
        this.OR([
          {
            ALT: () => {
              const { startOffset: position } = this.CONSUME(K.collate);
              collation = { ...this.SUBRULE(this.qualifiedName), position };
            },
          },
          {
            ALT: () => {
              this.SUBRULE(this.columnConstraint, { ARGS: [column, constraints] });
            },
          },
        ]);
      });
      const { name, position } = column;
      return { name, type, collation, compression, constraints, position };
    },
  );

  protected readonly constraintName: Rule<string> = this.RULE('constraintName', (): string => {
    this.CONSUME(K.constraint);
    return this.SUBRULE(this.identifier).name;
  });

  /**
   * Appends a column constraint to `constraints`. A clause such as DEFERRABLE modifies the previous constraint instead.
   */
  protected readonly columnConstraint: Rule<
    void,
    [column: Identifier, constraints: ColumnConstraint[]]
  > = this.RULE('columnConstraint', (column: Identifier, constraints: ColumnConstraint[]): void => {
    const position = this.here();
    const name = this.OPTION(() => this.SUBRULE(this.constraintName));
    const constraint = this.OR<ColumnConstraint | undefined>([
      {
        ALT: () => {
          this.CONSUME(K.null);
          return { kind: 'null constraint', name, position };
        },
      },
      { ALT: () => this.SUBRULE(this.notConstraint, { ARGS: [name, position, constraints] }) },
      {
        ALT: () => {
          this.CONSUME(K.default);
          const expr = this.SUBRULE(this.expression, { ARGS: [POWER.is, true] });
          return { kind: 'column default', name, expr, position };
        },
      },
      { ALT: () => this.SUBRULE(this.checkConstraint, { ARGS: [name, position] }) },
      { ALT: () => this.SUBRULE(this.keyConstraint, { ARGS: [name, position, column] }) },
      {
        ALT: () => {
          return this.SUBRULE(this.references, { ARGS: [name, position, [column]] });
        },
      },
      { ALT: () => this.SUBRULE(this.generatedConstraint, { ARGS: [name, position] }) },
      {
        ALT: () => {
          const deferrable = this.SUBRULE(this.timing);
          this.#modify(constraints, deferrable);
          return undefined;
        },
      },
    ]);
    if (constraint !== undefined && !this.RECORDING_PHASE) constraints.push(constraint);
  });

  /** Parses NOT NULL, or NOT DEFERRABLE, which modifies the previous constraint. */
  protected readonly notConstraint: Rule<
    ColumnConstraint | undefined,
    [name: string | undefined, position: number, constraints: ColumnConstraint[]]
  > = this.RULE(
    'notConstraint',
    (
      name: string | undefined,
      position: number,
      constraints: ColumnConstraint[],
    ): ColumnConstraint | undefined => {
      this.CONSUME(K.not);
      return this.OR<ColumnConstraint | undefined>([
        {
          ALT: () => {
            this.CONSUME(K.null);
            return { kind: 'not null', name, position };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.deferrable);
            this.#modify(constraints, { deferrable: false });
            return undefined;
          },
        },
      ]);
    },
  );

  #modify(constraints: ColumnConstraint[], timing: Timing): void {
    if (this.RECORDING_PHASE) return;
    const last = constraints.at(-1);
    if (last?.kind !== 'unique' && last?.kind !== 'foreign key') {
      throw this.errorAt(this.LA(0).startOffset, 'misplaced DEFERRABLE clause');
    }
    const said = this.#timings.get(last) ?? {};
    const changed = { ...last, ...timing };
    this.#timings.set(changed, this.#combined(said, timing));
    constraints[constraints.length - 1] = changed;
  }

  /**
   * The DEFERRABLE and INITIALLY clauses seen so far for each column constraint, kept to detect conflicting clauses.
   */
  readonly #timings = new WeakMap<ColumnConstraint, Timing>();

  #combined(before: Timing, next: Timing): Timing {
    const all = { ...before, ...next };
    const keys = ['deferrable', 'initiallyDeferred'] as const;
    if (this.RECORDING_PHASE || keys.every((key) => (before[key] ?? all[key]) === all[key]))
      return all;
    const message =
      all.initiallyDeferred === true && before.initiallyDeferred !== false
        ? 'constraint declared INITIALLY DEFERRED must be DEFERRABLE'
        : 'conflicting constraint properties';
    throw this.errorAt(this.LA(0).startOffset, message);
  }

  /** DEFERRABLE, INITIALLY DEFERRED, INITIALLY IMMEDIATE */
  protected readonly timing: Rule<Timing> = this.RULE('timing', (): Timing =>
    this.OR<Timing>([
      { ALT: () => (this.CONSUME(K.deferrable), { deferrable: true }) },
      {
        ALT: () => {
          this.CONSUME(K.initially);
          return this.OR1<Timing>([
            { ALT: () => (this.CONSUME(K.immediate), { initiallyDeferred: false }) },
            {
              ALT: () => (this.CONSUME(K.deferred), { deferrable: true, initiallyDeferred: true }),
            },
          ]);
        },
      },
    ]),
  );

  protected readonly checkConstraint: Rule<
    CheckConstraint,
    [name: string | undefined, position: number]
  > = this.RULE(
    'checkConstraint',
    (name: string | undefined, position: number): CheckConstraint => {
      this.CONSUME(K.check);
      this.CONSUME(T.LeftParen);
      const expr = this.SUBRULE(this.expr);
      this.CONSUME(T.RightParen);
      const noInherit = this.OPTION(() => {
        this.CONSUME(K.no);
        this.CONSUME(K.inherit);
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
  );

  /** Parses UNIQUE or PRIMARY KEY as a column constraint. */
  protected readonly keyConstraint: Rule<
    UniqueConstraint,
    [name: string | undefined, position: number, column: Identifier]
  > = this.RULE(
    'keyConstraint',
    (name: string | undefined, position: number, column: Identifier): UniqueConstraint => {
      const isPrimaryKey = this.SUBRULE(this.keyWord);
      const nullsNotDistinct = this.SUBRULE(this.nullsDistinct);
      const parameters = this.SUBRULE(this.indexParameters);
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
  );

  /** Returns true for PRIMARY KEY and false for UNIQUE. */
  protected readonly keyWord: Rule<boolean> = this.RULE('keyWord', (): boolean =>
    this.OR([
      { ALT: () => (this.CONSUME(K.unique), false) },
      {
        ALT: () => {
          this.CONSUME(K.primary);
          this.CONSUME(K.key);
          return true;
        },
      },
    ]),
  );

  protected readonly nullsDistinct: Rule<boolean> = this.RULE('nullsDistinct', (): boolean => {
    let notDistinct = false;
    this.OPTION(() => {
      this.CONSUME(K.nulls);
      notDistinct = this.OPTION1(() => this.CONSUME(K.not)) !== undefined;
      this.CONSUME(K.distinct);
    });
    return notDistinct;
  });

  /** `WITH (...) USING INDEX TABLESPACE t` */
  protected readonly indexParameters: Rule<IndexParameters> = this.RULE(
    'indexParameters',
    (): IndexParameters => {
      const storage = this.OPTION(() => {
        this.CONSUME(K.with);
        return this.SUBRULE(this.storageParameters);
      });
      const tablespace = this.OPTION1(() => {
        this.CONSUME(K.using);
        this.CONSUME(K.index);
        this.CONSUME(K.tablespace);
        return this.SUBRULE(this.identifier).name;
      });
      return { storage: storage ?? [], tablespace };
    },
  );

  protected readonly references: Rule<
    ForeignKeyConstraint,
    [name: string | undefined, position: number, columns: readonly Identifier[]]
  > = this.RULE(
    'references',
    (
      name: string | undefined,
      position: number,
      columns: readonly Identifier[],
    ): ForeignKeyConstraint => {
      this.CONSUME(K.references);
      const table = this.SUBRULE(this.qualifiedName);
      const referenced = this.OPTION(() => this.SUBRULE(this.parenthesizedNames)) ?? [];
      const match =
        this.OPTION1(() => {
          const at = this.CONSUME(K.match).startOffset;
          return this.OR<ForeignKeyConstraint['match']>([
            { ALT: () => (this.CONSUME(K.simple), 'simple') },
            { ALT: () => (this.CONSUME(K.full), 'full') },
            {
              ALT: () => {
                this.CONSUME(K.partial);
                this.refuseAs(at, 'MATCH PARTIAL not yet implemented');
                return 'full';
              },
            },
          ]);
        }) ?? 'simple';
      let onDelete: ReferentialAction = 'no action';
      let onUpdate: ReferentialAction = 'no action';
      let setColumns: readonly Identifier[] = [];
      this.MANY(() => {
        const at = this.CONSUME(K.on).startOffset;
        const isDelete = this.OR1([
          { ALT: () => (this.CONSUME(K.delete), true) },
          { ALT: () => (this.CONSUME(K.update), false) },
        ]);
        const { action, columns: set } = this.SUBRULE(this.referentialAction);
        if (isDelete) [onDelete, setColumns] = [action, set];
        else onUpdate = action;
        if (!isDelete && set.length > 0) this.refuseAs(at, onlyOnDelete(action));
      });
      const timing = { deferrable: false, initiallyDeferred: false, notValid: false };
      const rest = { match, onDelete, onUpdate, setColumns, ...timing, position };
      return { kind: 'foreign key', name, columns, table, referenced, ...rest };
    },
  );

  protected readonly referentialAction: Rule<{
    action: ReferentialAction;
    columns: readonly Identifier[];
  }> = this.RULE('referentialAction', () => {
    let columns: readonly Identifier[] = [];
    const action = this.OR<ReferentialAction>([
      {
        ALT: () => {
          this.CONSUME(K.no);
          this.CONSUME(K.action);
          return 'no action';
        },
      },
      { ALT: () => (this.CONSUME(K.restrict), 'restrict') },
      { ALT: () => (this.CONSUME(K.cascade), 'cascade') },
      {
        ALT: () => {
          this.CONSUME(K.set);
          const isNull = this.OR1([
            { ALT: () => (this.CONSUME(K.null), true) },
            { ALT: () => (this.CONSUME(K.default), false) },
          ]);
          columns = this.OPTION(() => this.SUBRULE(this.parenthesizedNames)) ?? [];
          return isNull ? 'set null' : 'set default';
        },
      },
    ]);
    return { action, columns };
  });

  /** Returns true for ALWAYS and false for BY DEFAULT. */
  protected readonly identityKind: Rule<boolean> = this.RULE('identityKind', (): boolean =>
    this.OR([
      { ALT: () => (this.CONSUME(K.always), true) },
      {
        ALT: () => {
          this.CONSUME(K.by);
          this.CONSUME(K.default);
          return false;
        },
      },
    ]),
  );

  /** GENERATED ... AS IDENTITY, or AS (expr) STORED. */
  protected readonly generatedConstraint: Rule<
    ColumnConstraint,
    [name: string | undefined, position: number]
  > = this.RULE(
    'generatedConstraint',
    (name: string | undefined, position: number): ColumnConstraint => {
      this.CONSUME(K.generated);
      const always = this.SUBRULE(this.identityKind);
      this.CONSUME(K.as);
      return this.OR1<ColumnConstraint>([
        {
          ALT: () => {
            this.CONSUME(K.identity);
            const options = this.OPTION(() => {
              this.CONSUME(T.LeftParen);
              const list = this.SUBRULE(this.sequenceOptions);
              this.CONSUME(T.RightParen);
              return list;
            });
            return { kind: 'identity', name, always, options: options ?? [], position };
          },
        },
        {
          ALT: () => {
            const at = this.CONSUME1(T.LeftParen).startOffset;
            if (!always && !this.RECORDING_PHASE) {
              const message = 'for a generated column, GENERATED ALWAYS must be specified';
              throw this.errorAt(at, message);
            }
            const expr: Expr = this.SUBRULE(this.expr);
            this.CONSUME1(T.RightParen);
            this.CONSUME(K.stored);
            return { kind: 'generated', name, expr, position };
          },
        },
      ]);
    },
  );

  protected readonly tableConstraint: Rule<TableConstraint> = this.RULE(
    'tableConstraint',
    (): TableConstraint => {
      const position = this.here();
      const name = this.OPTION(() => this.SUBRULE(this.constraintName));
      const constraint = this.OR<TableConstraint>([
        { ALT: () => this.SUBRULE(this.checkConstraint, { ARGS: [name, position] }) },
        { ALT: () => this.SUBRULE(this.tableKey, { ARGS: [name, position] }) },
        {
          ALT: () => {
            this.CONSUME(K.foreign);
            this.CONSUME(K.key);
            const columns = this.SUBRULE(this.parenthesizedNames);
            return this.SUBRULE(this.references, { ARGS: [name, position, columns] });
          },
        },
        { ALT: () => this.SUBRULE(this.excludeConstraint, { ARGS: [name, position] }) },
      ]);
      const at = this.here();
      const attributes = this.SUBRULE(this.attributes);
      const misfit = this.RECORDING_PHASE
        ? undefined
        : invalidAttributeMessage(constraint, attributes);
      if (misfit !== undefined) this.refuseAs(at, misfit);
      if (constraint.kind === 'check') {
        const { notValid, noInherit } = attributes;
        return { ...constraint, notValid, noInherit: constraint.noInherit || noInherit };
      }
      const { deferrable, initiallyDeferred, notValid } = attributes;
      return constraint.kind !== 'foreign key'
        ? { ...constraint, deferrable, initiallyDeferred }
        : { ...constraint, deferrable, initiallyDeferred, notValid };
    },
  );

  protected readonly excludeConstraint: Rule<
    TableConstraint,
    [name: string | undefined, position: number]
  > = this.RULE(
    'excludeConstraint',
    (name: string | undefined, position: number): TableConstraint => {
      this.CONSUME(K.exclude);
      const method = this.OPTION(() => {
        this.CONSUME(K.using);
        return this.SUBRULE(this.identifier).name;
      });
      const elements: IndexElement[] = [];
      const operators: string[] = [];
      this.CONSUME(T.LeftParen);
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          elements.push(this.SUBRULE(this.indexElement));
          this.CONSUME(K.with);
          this.OR([
            { ALT: () => operators.push(this.SUBRULE(this.operatorName).symbol) },
            { ALT: () => operators.push(valueOf(this.CONSUME(T.InfixOperator))) },
          ]);
        },
      });
      this.CONSUME(T.RightParen);
      const include = this.OPTION1(() => this.SUBRULE(this.includeClause)) ?? [];
      const parameters = this.SUBRULE(this.indexParameters);
      const where = this.OPTION2(() => {
        this.CONSUME(K.where);
        this.CONSUME1(T.LeftParen);
        const condition: Expr = this.SUBRULE(this.expr);
        this.CONSUME1(T.RightParen);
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
  );

  protected readonly attributes: Rule<Attributes> = this.RULE('attributes', (): Attributes => {
    const attributes = noAttributes();
    let timing: Timing = {};
    this.MANY(() => {
      this.OR<unknown>([
        { ALT: () => (timing = this.#combined(timing, this.SUBRULE(this.timing))) },
        {
          ALT: () => {
            this.CONSUME(K.no);
            this.CONSUME(K.inherit);
            attributes.noInherit = true;
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.not);
            this.OR1([
              {
                ALT: () => {
                  this.CONSUME(K.deferrable);
                  timing = this.#combined(timing, { deferrable: false });
                },
              },
              {
                ALT: () => {
                  this.CONSUME(K.valid);
                  attributes.notValid = true;
                },
              },
            ]);
          },
        },
      ]);
    });
    return { ...attributes, ...timing };
  });

  /** Parses UNIQUE or PRIMARY KEY as a table constraint. */
  protected readonly tableKey: Rule<
    UniqueConstraint,
    [name: string | undefined, position: number]
  > = this.RULE('tableKey', (name: string | undefined, position: number): UniqueConstraint => {
    const isPrimaryKey = this.SUBRULE(this.keyWord);
    const nullsNotDistinct = this.SUBRULE(this.nullsDistinct);
    let columns: readonly Identifier[] = [];
    let include: readonly Identifier[] = [];
    let parameters: IndexParameters = { storage: [] };
    let usingIndex: string | undefined;
    this.OR([
      {
        ALT: () => {
          this.CONSUME(K.using);
          this.CONSUME(K.index);
          usingIndex = this.SUBRULE(this.identifier).name;
        },
      },
      {
        ALT: () => {
          columns = this.SUBRULE(this.parenthesizedNames);
          include = this.OPTION(() => this.SUBRULE(this.includeClause)) ?? [];
          parameters = this.SUBRULE(this.indexParameters);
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
  });

  protected readonly includeClause: Rule<Identifier[]> = this.RULE(
    'includeClause',
    (): Identifier[] => {
      this.CONSUME(K.include);
      return this.SUBRULE(this.parenthesizedNames);
    },
  );

  protected readonly onCommit: Rule<CreateTable['onCommit']> = this.RULE(
    'onCommit',
    (): CreateTable['onCommit'] => {
      this.CONSUME(K.on);
      this.CONSUME(K.commit);
      return this.OR<CreateTable['onCommit']>([
        { ALT: () => (this.CONSUME(K.drop), 'drop') },
        {
          ALT: () => {
            this.CONSUME(K.preserve);
            this.CONSUME(K.rows);
            return 'preserve rows';
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.delete);
            this.CONSUME1(K.rows);
            return 'delete rows';
          },
        },
      ]);
    },
  );

  /** `AS type` of a sequence. */
  protected readonly asType: Rule<TypeName> = this.RULE('asType', (): TypeName => {
    this.CONSUME(K.as);
    return this.SUBRULE(this.typeName);
  });
}

function onlyOnDelete(action: ReferentialAction): string {
  return `a column list with ${action.toUpperCase()} is only supported for ON DELETE actions`;
}

function noAttributes(): Attributes {
  return { deferrable: false, initiallyDeferred: false, notValid: false, noInherit: false };
}

/** Returns an error message if the constraint has an attribute that its kind does not allow. */
function invalidAttributeMessage(
  constraint: TableConstraint,
  given: Attributes,
): string | undefined {
  const { kind } = constraint;
  const name = kind === 'unique' && constraint.isPrimaryKey ? 'PRIMARY KEY' : kind.toUpperCase();
  const cannot = (attribute: string): string => `${name} constraints cannot be marked ${attribute}`;
  if (kind === 'check') return given.deferrable ? cannot('DEFERRABLE') : undefined;
  if (given.notValid && kind !== 'foreign key') return cannot('NOT VALID');
  return given.noInherit ? cannot('NO INHERIT') : undefined;
}
