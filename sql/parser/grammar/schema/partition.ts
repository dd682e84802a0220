/**
 * The grammar of PARTITION BY and PARTITION OF, and of the ALTER TABLE actions ATTACH PARTITION, DETACH PARTITION,
 * INHERIT and NO INHERIT.
 */
import type { BoundSpec, ColumnOptions, InheritanceAction } from '../../ast/ast-partition.ts';
import type { PartitionBy, PartitionOf } from '../../ast/ast-partition.ts';
import type { ColumnConstraint, TableConstraint } from '../../ast/ast-schema.ts';
import type { Expr } from '../../ast/ast.ts';
import type { Rule } from '../parser.ts';
import { TableGrammar } from './table.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

interface OptionElements {
  readonly columns: ColumnOptions[];
  readonly constraints: TableConstraint[];
}

export abstract class PartitionGrammar extends TableGrammar {
  protected readonly partitionBy: Rule<PartitionBy> = this.RULE('partitionBy', (): PartitionBy => {
    this.CONSUME(K.partition);
    this.CONSUME(K.by);
    const strategy = this.SUBRULE(this.identifier);
    return { strategy, elements: this.SUBRULE(this.indexElements) };
  });

  protected readonly partitionOf: Rule<PartitionOf> = this.RULE('partitionOf', (): PartitionOf => {
    this.CONSUME(K.partition);
    this.CONSUME(K.of);
    const parent = this.SUBRULE(this.qualifiedName);
    const { columns, constraints } = this.SUBRULE(this.optionElements);
    return { parent, columns, constraints, bound: this.SUBRULE(this.partitionBound) };
  });

  /**
   * Parses the optional list of column options and constraints in PARTITION OF and `OF type`, where the columns are
   * already defined.
   */
  protected readonly optionElements: Rule<OptionElements> = this.RULE(
    'optionElements',
    (): OptionElements => {
      const columns: ColumnOptions[] = [];
      const constraints: TableConstraint[] = [];
      this.OPTION(() => {
        this.CONSUME(T.LeftParen);
        this.AT_LEAST_ONE_SEP({
          SEP: T.Comma,
          DEF: () => {
            this.OR([
              {
                GATE: () => this.isConstraintNext(),
                ALT: () => constraints.push(this.SUBRULE(this.tableConstraint)),
              },
              { ALT: () => columns.push(this.SUBRULE(this.columnOptions)) },
            ]);
          },
        });
        this.CONSUME(T.RightParen);
      });
      return { columns, constraints };
    },
  );

  protected readonly columnOptions: Rule<ColumnOptions> = this.RULE(
    'columnOptions',
    (): ColumnOptions => {
      const column = this.SUBRULE(this.identifier);
      this.OPTION(() => {
        this.CONSUME(K.with);
        this.CONSUME(K.options);
      });
      const constraints: ColumnConstraint[] = [];
      this.MANY(() => {
        this.SUBRULE(this.columnConstraint, { ARGS: [column, constraints] });
      });
      return { name: column.name, position: column.position, constraints };
    },
  );

  protected readonly partitionBound: Rule<BoundSpec> = this.RULE('partitionBound', (): BoundSpec =>
    this.OR<BoundSpec>([
      { ALT: () => ({ kind: 'default', position: this.CONSUME(K.default).startOffset }) },
      {
        ALT: () => {
          this.CONSUME(K.for);
          this.CONSUME(K.values);
          return this.SUBRULE(this.boundOfValues);
        },
      },
    ]),
  );

  protected readonly boundOfValues: Rule<BoundSpec> = this.RULE('boundOfValues', (): BoundSpec => {
    const position = this.here();
    return this.OR<BoundSpec>([
      {
        ALT: () => {
          this.CONSUME(K.in);
          return { kind: 'list', values: this.SUBRULE(this.boundValues), position };
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.from);
          const from = this.SUBRULE1(this.boundValues);
          this.CONSUME(K.to);
          return { kind: 'range', from, to: this.SUBRULE2(this.boundValues), position };
        },
      },
      { ALT: () => this.SUBRULE(this.hashBound) },
    ]);
  });

  protected readonly boundValues: Rule<Expr[]> = this.RULE('boundValues', (): Expr[] => {
    this.CONSUME(T.LeftParen);
    const values = this.SUBRULE(this.expressionList);
    this.CONSUME(T.RightParen);
    return values;
  });

  /** `WITH (MODULUS 4, REMAINDER 0)` */
  protected readonly hashBound: Rule<BoundSpec> = this.RULE('hashBound', (): BoundSpec => {
    const position = this.CONSUME(K.with).startOffset;
    const numbers = new Map<string, number>();
    this.CONSUME(T.LeftParen);
    this.AT_LEAST_ONE_SEP({
      SEP: T.Comma,
      DEF: () => {
        const { name, position: at } = this.SUBRULE(this.identifier);
        const value = Number(this.CONSUME(T.IntegerLiteral).image);
        if (this.RECORDING_PHASE) return;
        if (name !== 'modulus' && name !== 'remainder') {
          throw this.errorAt(at, `unrecognized hash partition bound specification "${name}"`);
        }
        if (numbers.has(name)) {
          throw this.errorAt(at, `${name} for hash partition provided more than once`);
        }
        numbers.set(name, value);
      },
    });
    this.CONSUME(T.RightParen);
    const given = (name: string): number => {
      const value = numbers.get(name);
      if (value !== undefined || this.RECORDING_PHASE) return value ?? 0;
      throw this.errorAt(position, `${name} for hash partition must be specified`);
    };
    return { kind: 'hash', modulus: given('modulus'), remainder: given('remainder'), position };
  });

  /** Distinguishes NO INHERIT from the other actions that start with NO. */
  protected isInheritanceActionNext(): boolean {
    return !this.isNext(K.no) || this.isSecond(K.inherit);
  }

  protected readonly familyAction: Rule<InheritanceAction> = this.RULE(
    'familyAction',
    (): InheritanceAction => {
      const position = this.here();
      const change = this.OR<InheritanceAction['change']>([
        { ALT: () => (this.CONSUME(K.attach), this.CONSUME(K.partition), 'attach') },
        { ALT: () => (this.CONSUME(K.detach), this.CONSUME1(K.partition), 'detach') },
        { ALT: () => (this.CONSUME(K.inherit), 'inherit') },
        { ALT: () => (this.CONSUME(K.no), this.CONSUME1(K.inherit), 'no inherit') },
      ]);
      const other = this.SUBRULE(this.qualifiedName);
      const bound = this.OPTION({
        GATE: () => change === 'attach',
        DEF: () => this.SUBRULE(this.partitionBound),
      });
      const word = this.OPTION1({
        GATE: () => change === 'detach',
        DEF: () => this.CONSUME(K.concurrently),
      });
      return { kind: 'family', change, other, bound, concurrently: word !== undefined, position };
    },
  );
}
