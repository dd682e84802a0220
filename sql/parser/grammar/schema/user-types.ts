/** The grammar of domain definitions and of composite type attributes, for CREATE and ALTER. */
import type { ColumnConstraint } from '../../ast/ast-schema.ts';
import type {
  AttributeChange,
  AttributeDefinition,
  CollatedTypeName,
  DomainChange,
  RangeOption,
  WrittenDomain,
} from '../../ast/ast-types.ts';
import type { QualifiedName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { expressionGrammar } from '../expressions/expression.ts';
import { typeNameGrammar } from '../expressions/type-names.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from './options.ts';
import { tableGrammar } from './table.ts';

export function userTypeGrammar($: Parser) {
  const expressionRules = $.use(expressionGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const tableRules = $.use(tableGrammar);
  const typeNameRules = $.use(typeNameGrammar);

  const rules = $.rules({
    collateClause: (): QualifiedName => {
      const { startOffset: position } = $.CONSUME(K.collate);
      return { ...$.SUBRULE(nameRules.qualifiedName), position };
    },

    collatedTypeName: (): CollatedTypeName => {
      const type = $.SUBRULE(typeNameRules.typeName);
      return { type, collation: $.OPTION(() => $.SUBRULE(rules.collateClause)) };
    },

    rangeOptions: (): RangeOption[] => {
      const options: RangeOption[] = [];
      $.CONSUME(T.LeftParen);
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const name = valueOf($.CONSUME(T.ColumnLabel));
          $.CONSUME(T.Equals);
          options.push({ name, value: $.SUBRULE(typeNameRules.typeName) });
        },
      });
      $.CONSUME(T.RightParen);
      return options;
    },

    attributeList: (): AttributeDefinition[] => {
      const attributes: AttributeDefinition[] = [];
      $.CONSUME(T.LeftParen);
      $.MANY_SEP({
        SEP: T.Comma,
        DEF: () => {
          const { name } = $.SUBRULE(nameRules.identifier);
          attributes.push({ name, ...$.SUBRULE(rules.collatedTypeName) });
        },
      });
      $.CONSUME(T.RightParen);
      return attributes;
    },

    attributeChanges: (): AttributeChange[] => {
      const changes: AttributeChange[] = [];
      $.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const change = $.SUBRULE(rules.attributeChange);
          changes.push({ ...change, cascade: $.SUBRULE(optionRules.dropBehavior) });
        },
      });
      return changes;
    },

    attributeChange: (): AttributeChange =>
      $.OR<AttributeChange>([
        {
          ALT: () => {
            $.CONSUME(K.add);
            $.CONSUME(K.attribute);
            const { name } = $.SUBRULE(nameRules.identifier);
            return { kind: 'add', name, ...$.SUBRULE(rules.collatedTypeName), cascade: false };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.drop);
            $.CONSUME1(K.attribute);
            const ifExists = $.SUBRULE(optionRules.ifExists);
            const { name } = $.SUBRULE1(nameRules.identifier);
            return { kind: 'drop', name, ifExists, cascade: false };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.alter);
            $.CONSUME2(K.attribute);
            const { name } = $.SUBRULE2(nameRules.identifier);
            $.OPTION(() => {
              $.CONSUME(K.set);
              $.CONSUME(K.data);
            });
            $.CONSUME(K.type);
            const written = $.SUBRULE1(rules.collatedTypeName);
            return { kind: 'set type', name, ...written, cascade: false };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.rename);
            $.CONSUME3(K.attribute);
            const { name } = $.SUBRULE3(nameRules.identifier);
            $.CONSUME(K.to);
            const { name: to } = $.SUBRULE4(nameRules.identifier);
            return { kind: 'rename', name, to, cascade: false };
          },
        },
      ]),

    /** Parses `OF type` and returns the type, or parses `NOT OF` and returns undefined. */
    typeOfTable: (): QualifiedName | undefined =>
      $.OR<QualifiedName | undefined>([
        { ALT: () => ($.CONSUME(K.of), $.SUBRULE(nameRules.qualifiedName)) },
        { ALT: () => ($.CONSUME(K.not), $.CONSUME1(K.of), undefined) },
      ]),

    domainDefinition: (): WrittenDomain => {
      const value = { name: 'value', position: $.here() };
      $.OPTION(() => $.CONSUME(K.as));
      const type = $.SUBRULE(typeNameRules.typeName);
      let collation: QualifiedName | undefined;
      const constraints: ColumnConstraint[] = [];
      $.MANY(() => {
        $.OR([
          { ALT: () => (collation = $.SUBRULE(rules.collateClause)) },
          { ALT: () => $.SUBRULE(tableRules.columnConstraint, { ARGS: [value, constraints] }) },
        ]);
      });
      return { kind: 'domain', type, collation, constraints };
    },

    domainChange: (): DomainChange =>
      $.OR<DomainChange>([
        { ALT: () => ($.CONSUME(K.set), $.SUBRULE(rules.domainSetting)) },
        { ALT: () => ($.CONSUME(K.drop), $.SUBRULE(rules.domainDropping)) },
        {
          ALT: () => {
            const { startOffset } = $.CONSUME(K.add);
            const name = $.OPTION(() => $.SUBRULE(tableRules.constraintName));
            const notNull = $.OPTION2(() => ($.CONSUME1(K.not), $.CONSUME(K.null)));
            if (notNull !== undefined && !$.RECORDING_PHASE)
              return { kind: 'set not null', notNull: true };
            const check = $.SUBRULE(tableRules.checkConstraint, { ARGS: [name, startOffset] });
            const valid = $.OPTION1(() => ($.CONSUME(K.not), $.CONSUME(K.valid)));
            return { kind: 'add constraint', check: { ...check, notValid: valid !== undefined } };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.rename);
            const name = $.SUBRULE1(tableRules.constraintName);
            $.CONSUME(K.to);
            return { kind: 'rename constraint', name, to: $.SUBRULE(nameRules.identifier).name };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.validate);
            return { kind: 'validate constraint', name: $.SUBRULE2(tableRules.constraintName) };
          },
        },
      ]),

    domainSetting: (): DomainChange =>
      $.OR<DomainChange>([
        {
          ALT: () => {
            $.CONSUME(K.default);
            return { kind: 'set default', expr: $.SUBRULE(expressionRules.expr) };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.not);
            $.CONSUME(K.null);
            return { kind: 'set not null', notNull: true };
          },
        },
      ]),

    domainDropping: (): DomainChange =>
      $.OR<DomainChange>([
        { ALT: () => ($.CONSUME(K.default), { kind: 'set default', expr: undefined }) },
        {
          ALT: () => {
            $.CONSUME(K.not);
            $.CONSUME(K.null);
            return { kind: 'set not null', notNull: false };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.constraint);
            const ifExists = $.SUBRULE(optionRules.ifExists);
            const { name } = $.SUBRULE(nameRules.identifier);
            $.SUBRULE(optionRules.dropBehavior);
            return { kind: 'drop constraint', name, ifExists };
          },
        },
      ]),
  });
  return rules;
}
