/**
 * The grammar of PARTITION BY and PARTITION OF, and of the ALTER TABLE actions ATTACH PARTITION, DETACH PARTITION,
 * INHERIT and NO INHERIT.
 */
import type {
  BoundSpec,
  ColumnOptions,
  InheritanceAction,
  PartitionBy,
  PartitionOf,
} from '../../ast/ast-partition.ts';
import type { ColumnConstraint, WrittenConstraint } from '../../ast/ast-schema.ts';
import type { Expr } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { expressionGrammar } from '../expressions/expression.ts';
import { valueOf } from '../parser.ts';
import { nameGrammar } from '../names.ts';
import type { Parser } from '../parser.ts';
import { changeGrammar } from '../queries/change.ts';
import { isConstraintNext, tableGrammar } from './table.ts';

interface OptionElements {
  readonly columns: ColumnOptions[];
  readonly constraints: WrittenConstraint[];
}

export function partitionGrammar($: Parser) {
  const changeRules = $.use(changeGrammar);
  const expressionRules = $.use(expressionGrammar);
  const nameRules = $.use(nameGrammar);
  const tableRules = $.use(tableGrammar);

  const rules = $.rules({
    partitionBy: (): PartitionBy => {
      $.CONSUME(K.partition);
      $.CONSUME(K.by);
      const strategy = $.SUBRULE(nameRules.identifier);
      return { strategy, elements: $.SUBRULE(changeRules.indexElements) };
    },

    partitionOf: (): PartitionOf => {
      $.CONSUME(K.partition);
      $.CONSUME(K.of);
      const parent = $.SUBRULE(nameRules.qualifiedName);
      const { columns, constraints } = $.SUBRULE(rules.optionElements);
      return { parent, columns, constraints, bound: $.SUBRULE(rules.partitionBound) };
    },

    /**
     * Parses the optional list of column options and constraints in PARTITION OF and `OF type`, where the columns are
     * already defined.
     */
    optionElements: (): OptionElements => {
      const columns: ColumnOptions[] = [];
      const constraints: WrittenConstraint[] = [];
      $.OPTION(() => {
        $.CONSUME(T.LeftParen);
        $.AT_LEAST_ONE_SEP({
          SEP: T.Comma,
          DEF: () => {
            $.OR([
              {
                GATE: () => isConstraintNext($),
                ALT: () => constraints.push($.SUBRULE(tableRules.tableConstraint)),
              },
              { ALT: () => columns.push($.SUBRULE(rules.columnOptions)) },
            ]);
          },
        });
        $.CONSUME(T.RightParen);
      });
      return { columns, constraints };
    },

    columnOptions: (): ColumnOptions => {
      const column = $.SUBRULE(nameRules.identifier);
      $.OPTION(() => {
        $.CONSUME(K.with);
        $.CONSUME(K.options);
      });
      const constraints: ColumnConstraint[] = [];
      $.MANY(() => {
        $.SUBRULE(tableRules.columnConstraint, { ARGS: [column, constraints] });
      });
      return { name: column.name, position: column.position, constraints };
    },

    partitionBound: (): BoundSpec =>
      $.OR<BoundSpec>([
        { ALT: () => ({ kind: 'default', position: $.CONSUME(K.default).startOffset }) },
        {
          ALT: () => {
            $.CONSUME(K.for);
            $.CONSUME(K.values);
            return $.SUBRULE(rules.boundOfValues);
          },
        },
      ]),

    boundOfValues: (): BoundSpec => {
      const position = $.here();
      return $.OR<BoundSpec>([
        {
          ALT: () => {
            $.CONSUME(K.in);
            return { kind: 'list', values: $.SUBRULE(rules.boundValues), position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.from);
            const from = $.SUBRULE1(rules.boundValues);
            $.CONSUME(K.to);
            return { kind: 'range', from, to: $.SUBRULE2(rules.boundValues), position };
          },
        },
        { ALT: () => $.SUBRULE(rules.hashBound) },
      ]);
    },

    boundValues: (): Expr[] => {
      $.CONSUME(T.LeftParen);
      const values = $.SUBRULE(expressionRules.expressionList);
      $.CONSUME(T.RightParen);
      return values;
    },

    /** `WITH (MODULUS 4, REMAINDER 0)` */
    hashBound: (): BoundSpec => {
      const position = $.CONSUME(K.with).startOffset;
      const numbers = new Map<string, number>();
      $.CONSUME(T.LeftParen);
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const { name, position: at } = $.SUBRULE(nameRules.identifier);
          const value = Number(valueOf($.CONSUME(T.IntegerLiteral)));
          if ($.RECORDING_PHASE) return;
          if (name !== 'modulus' && name !== 'remainder') {
            throw $.errorAt(at, `unrecognized hash partition bound specification "${name}"`);
          }
          if (numbers.has(name)) {
            throw $.errorAt(at, `${name} for hash partition provided more than once`);
          }
          numbers.set(name, value);
        },
      });
      $.CONSUME(T.RightParen);
      const given = (name: string): number => {
        const value = numbers.get(name);
        if (value !== undefined || $.RECORDING_PHASE) return value ?? 0;
        throw $.errorAt(position, `${name} for hash partition must be specified`);
      };
      return { kind: 'hash', modulus: given('modulus'), remainder: given('remainder'), position };
    },

    familyAction: (): InheritanceAction => {
      const position = $.here();
      const change = $.OR<InheritanceAction['change']>([
        { ALT: () => ($.CONSUME(K.attach), $.CONSUME(K.partition), 'attach') },
        { ALT: () => ($.CONSUME(K.detach), $.CONSUME1(K.partition), 'detach') },
        { ALT: () => ($.CONSUME(K.inherit), 'inherit') },
        { ALT: () => ($.CONSUME(K.no), $.CONSUME1(K.inherit), 'no inherit') },
      ]);
      const other = $.SUBRULE(nameRules.qualifiedName);
      const bound = $.OPTION({
        GATE: () => change === 'attach',
        DEF: () => $.SUBRULE(rules.partitionBound),
      });
      const word = $.OPTION1({
        GATE: () => change === 'detach',
        DEF: () => $.CONSUME(K.concurrently),
      });
      return { kind: 'family', change, other, bound, concurrently: word !== undefined, position };
    },
  });
  return rules;
}

/** Distinguishes NO INHERIT from the other actions that start with NO. */
export function isInheritanceActionNext($: Parser): boolean {
  return !$.isNext(K.no) || $.isSecond(K.inherit);
}
