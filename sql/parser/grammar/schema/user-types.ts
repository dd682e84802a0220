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
import type { Rule } from '../parser.ts';
import { PartitionGrammar } from './partition.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { valueOf } from '../parser.ts';

export abstract class UserTypeGrammar extends PartitionGrammar {
  protected readonly collateClause: Rule<QualifiedName> = this.RULE(
    'collateClause',
    (): QualifiedName => {
      const { startOffset: position } = this.CONSUME(K.collate);
      return { ...this.SUBRULE(this.qualifiedName), position };
    },
  );

  protected readonly collatedTypeName: Rule<CollatedTypeName> = this.RULE(
    'collatedTypeName',
    (): CollatedTypeName => {
      const type = this.SUBRULE(this.typeName);
      return { type, collation: this.OPTION(() => this.SUBRULE(this.collateClause)) };
    },
  );

  protected readonly rangeOptions: Rule<RangeOption[]> = this.RULE(
    'rangeOptions',
    (): RangeOption[] => {
      const options: RangeOption[] = [];
      this.CONSUME(T.LeftParen);
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const name = valueOf(this.CONSUME(T.ColumnLabel));
          this.CONSUME(T.Equals);
          options.push({ name, value: this.SUBRULE(this.typeName) });
        },
      });
      this.CONSUME(T.RightParen);
      return options;
    },
  );

  protected readonly attributeList: Rule<AttributeDefinition[]> = this.RULE(
    'attributeList',
    (): AttributeDefinition[] => {
      const attributes: AttributeDefinition[] = [];
      this.CONSUME(T.LeftParen);
      this.MANY_SEP({
        SEP: T.Comma,
        DEF: () => {
          const { name } = this.SUBRULE(this.identifier);
          attributes.push({ name, ...this.SUBRULE(this.collatedTypeName) });
        },
      });
      this.CONSUME(T.RightParen);
      return attributes;
    },
  );

  protected readonly attributeChanges: Rule<AttributeChange[]> = this.RULE(
    'attributeChanges',
    (): AttributeChange[] => {
      const changes: AttributeChange[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          const change = this.SUBRULE(this.attributeChange);
          changes.push({ ...change, cascade: this.SUBRULE(this.dropBehavior) });
        },
      });
      return changes;
    },
  );

  protected readonly attributeChange: Rule<AttributeChange> = this.RULE(
    'attributeChange',
    (): AttributeChange =>
      this.OR<AttributeChange>([
        {
          ALT: () => {
            this.CONSUME(K.add);
            this.CONSUME(K.attribute);
            const { name } = this.SUBRULE(this.identifier);
            return { kind: 'add', name, ...this.SUBRULE(this.collatedTypeName), cascade: false };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.drop);
            this.CONSUME1(K.attribute);
            const ifExists = this.SUBRULE(this.ifExists);
            const { name } = this.SUBRULE1(this.identifier);
            return { kind: 'drop', name, ifExists, cascade: false };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.alter);
            this.CONSUME2(K.attribute);
            const { name } = this.SUBRULE2(this.identifier);
            this.OPTION(() => {
              this.CONSUME(K.set);
              this.CONSUME(K.data);
            });
            this.CONSUME(K.type);
            const written = this.SUBRULE1(this.collatedTypeName);
            return { kind: 'set type', name, ...written, cascade: false };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.rename);
            this.CONSUME3(K.attribute);
            const { name } = this.SUBRULE3(this.identifier);
            this.CONSUME(K.to);
            const { name: to } = this.SUBRULE4(this.identifier);
            return { kind: 'rename', name, to, cascade: false };
          },
        },
      ]),
  );

  /** Parses `OF type` and returns the type, or parses `NOT OF` and returns undefined. */
  protected readonly typeOfTable: Rule<QualifiedName | undefined> = this.RULE(
    'typeOfTable',
    (): QualifiedName | undefined =>
      this.OR<QualifiedName | undefined>([
        { ALT: () => (this.CONSUME(K.of), this.SUBRULE(this.qualifiedName)) },
        { ALT: () => (this.CONSUME(K.not), this.CONSUME1(K.of), undefined) },
      ]),
  );

  protected readonly domainDefinition: Rule<WrittenDomain> = this.RULE(
    'domainDefinition',
    (): WrittenDomain => {
      const value = { name: 'value', position: this.here() };
      this.OPTION(() => this.CONSUME(K.as));
      const type = this.SUBRULE(this.typeName);
      let collation: QualifiedName | undefined;
      const constraints: ColumnConstraint[] = [];
      this.MANY(() => {
        this.OR([
          { ALT: () => (collation = this.SUBRULE(this.collateClause)) },
          { ALT: () => this.SUBRULE(this.columnConstraint, { ARGS: [value, constraints] }) },
        ]);
      });
      return { kind: 'domain', type, collation, constraints };
    },
  );

  protected readonly domainChange: Rule<DomainChange> = this.RULE(
    'domainChange',
    (): DomainChange =>
      this.OR<DomainChange>([
        { ALT: () => (this.CONSUME(K.set), this.SUBRULE(this.domainSetting)) },
        { ALT: () => (this.CONSUME(K.drop), this.SUBRULE(this.domainDropping)) },
        {
          ALT: () => {
            const { startOffset } = this.CONSUME(K.add);
            const name = this.OPTION(() => this.SUBRULE(this.constraintName));
            const check = this.SUBRULE(this.checkConstraint, { ARGS: [name, startOffset] });
            const valid = this.OPTION1(() => (this.CONSUME(K.not), this.CONSUME(K.valid)));
            return { kind: 'add constraint', check: { ...check, notValid: valid !== undefined } };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.rename);
            const name = this.SUBRULE1(this.constraintName);
            this.CONSUME(K.to);
            return { kind: 'rename constraint', name, to: this.SUBRULE(this.identifier).name };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.validate);
            return { kind: 'validate constraint', name: this.SUBRULE2(this.constraintName) };
          },
        },
      ]),
  );

  protected readonly domainSetting: Rule<DomainChange> = this.RULE(
    'domainSetting',
    (): DomainChange =>
      this.OR<DomainChange>([
        {
          ALT: () => {
            this.CONSUME(K.default);
            return { kind: 'set default', expr: this.SUBRULE(this.expr) };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.not);
            this.CONSUME(K.null);
            return { kind: 'set not null', notNull: true };
          },
        },
      ]),
  );

  protected readonly domainDropping: Rule<DomainChange> = this.RULE(
    'domainDropping',
    (): DomainChange =>
      this.OR<DomainChange>([
        { ALT: () => (this.CONSUME(K.default), { kind: 'set default', expr: undefined }) },
        {
          ALT: () => {
            this.CONSUME(K.not);
            this.CONSUME(K.null);
            return { kind: 'set not null', notNull: false };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.constraint);
            const ifExists = this.SUBRULE(this.ifExists);
            const { name } = this.SUBRULE(this.identifier);
            this.SUBRULE(this.dropBehavior);
            return { kind: 'drop constraint', name, ifExists };
          },
        },
      ]),
  );
}
