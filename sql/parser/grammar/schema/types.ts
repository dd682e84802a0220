/**
 * The grammar of CREATE and ALTER for enum, composite and range types and for domains. Base types are recognized and
 * rejected.
 */
import type { QualifiedName } from '../../ast/ast.ts';
import type { RoleSpec } from '../../ast/ast-roles.ts';
import type { ObjectMove, TypeChange } from '../../ast/ast-schema.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import { UserTypeGrammar } from './user-types.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

type Place = Extract<TypeChange, { kind: 'add value' }>['place'];

export abstract class EnumGrammar extends UserTypeGrammar {
  protected readonly createType: Rule<Statement, [position: number]> = this.RULE(
    'createType',
    (position: number): Statement => {
      this.CONSUME(K.type);
      const name = this.SUBRULE(this.qualifiedName);
      return this.OR<Statement>([
        {
          GATE: () => this.isNext(K.as) && this.isSecond(K.enum),
          ALT: () => {
            this.CONSUME(K.as);
            this.CONSUME(K.enum);
            const labels = this.SUBRULE(this.enumLabels);
            return { kind: 'create type', name, definition: { kind: 'enum', labels }, position };
          },
        },
        {
          GATE: () => this.isNext(K.as) && this.isSecond(T.LeftParen),
          ALT: () => {
            this.CONSUME1(K.as);
            const attributes = this.SUBRULE(this.attributeList);
            const definition = { kind: 'composite', attributes } as const;
            return { kind: 'create type', name, definition, position };
          },
        },
        {
          GATE: () => this.isNext(K.as) && this.isSecond(K.range),
          ALT: () => {
            this.CONSUME2(K.as);
            this.CONSUME(K.range);
            const options = this.SUBRULE(this.rangeOptions);
            return { kind: 'create type', name, definition: { kind: 'range', options }, position };
          },
        },
        {
          ALT: () => {
            this.SUBRULE(this.skipRest);
            return { kind: 'unsupported', phrase: 'CREATE TYPE of a base type', position };
          },
        },
      ]);
    },
  );

  protected readonly createDomain: Rule<Statement, [position: number]> = this.RULE(
    'createDomain',
    (position: number): Statement => {
      this.CONSUME(K.domain);
      const name = this.SUBRULE(this.qualifiedName);
      const definition = this.SUBRULE(this.domainDefinition);
      return { kind: 'create type', name, definition, position };
    },
  );

  protected readonly alterDomain: Rule<Statement, [position: number]> = this.RULE(
    'alterDomain',
    (position: number): Statement => {
      this.CONSUME(K.domain);
      const name = this.SUBRULE(this.qualifiedName);
      const change = this.OR<TypeChange>([
        {
          GATE: () => this.isSecond(K.to) || this.isSecond(K.schema),
          ALT: () => this.SUBRULE(this.objectMove),
        },
        { ALT: () => ({ kind: 'domain', change: this.SUBRULE(this.domainChange) }) },
      ]);
      return { kind: 'alter type', isDomain: true, name, change, position };
    },
  );

  protected readonly enumLabels: Rule<string[]> = this.RULE('enumLabels', (): string[] => {
    const labels: string[] = [];
    this.CONSUME(T.LeftParen);
    this.MANY_SEP({
      SEP: T.Comma,
      DEF: () => {
        labels.push(valueOf(this.CONSUME(T.StringLiteral)));
      },
    });
    this.CONSUME(T.RightParen);
    return labels;
  });

  protected readonly alterType: Rule<Statement, [position: number]> = this.RULE(
    'alterType',
    (position: number): Statement => {
      this.CONSUME(K.type);
      const name = this.SUBRULE(this.qualifiedName);
      return this.OR<Statement>([
        {
          GATE: () => this.isNext(K.add) && this.isSecond(K.value),
          ALT: () => this.SUBRULE(this.addValue, { ARGS: [name, position] }),
        },
        {
          GATE: () => this.isNext(K.rename) && this.isSecond(K.value),
          ALT: () => {
            this.CONSUME(K.rename);
            this.CONSUME(K.value);
            const from = valueOf(this.CONSUME(T.StringLiteral));
            this.CONSUME(K.to);
            const to = valueOf(this.CONSUME1(T.StringLiteral));
            return {
              kind: 'alter type',
              name,
              change: { kind: 'rename value', from, to },
              position,
            };
          },
        },
        {
          GATE: () => this.isSecond(K.to) || this.isSecond(K.schema),
          ALT: () => {
            const change = this.SUBRULE(this.objectMove);
            return { kind: 'alter type', name, change, position };
          },
        },
        {
          GATE: () => this.isSecond(K.attribute),
          ALT: () => {
            const changes = this.SUBRULE(this.attributeChanges);
            return { kind: 'alter type', name, change: { kind: 'attributes', changes }, position };
          },
        },
        {
          ALT: () => {
            this.SUBRULE(this.skipRest);
            return { kind: 'unsupported', phrase: 'ALTER TYPE of a base type', position };
          },
        },
      ]);
    },
  );

  protected readonly objectMove: Rule<ObjectMove> = this.RULE('objectMove', (): ObjectMove =>
    this.OR<ObjectMove>([
      {
        ALT: () => {
          this.CONSUME(K.rename);
          this.CONSUME(K.to);
          return { kind: 'rename', name: this.SUBRULE(this.identifier) };
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.set);
          this.CONSUME(K.schema);
          return { kind: 'set schema', name: this.SUBRULE1(this.identifier) };
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.owner);
          this.CONSUME1(K.to);
          return { kind: 'owner to', name: this.SUBRULE(this.roleName) };
        },
      },
    ]),
  );

  protected readonly roleName: Rule<RoleSpec> = this.RULE('roleName', (): RoleSpec => {
    const position = this.here();
    return this.OR<RoleSpec>([
      { ALT: () => ({ name: valueOf(this.CONSUME(T.NonReservedWord)), position }) },
      { ALT: () => (this.CONSUME(K.current_user), { name: '', who: 'current', position }) },
      { ALT: () => (this.CONSUME(K.current_role), { name: '', who: 'current', position }) },
      { ALT: () => (this.CONSUME(K.session_user), { name: '', who: 'session', position }) },
    ]);
  });

  protected readonly roleList: Rule<RoleSpec[]> = this.RULE('roleList', (): RoleSpec[] => {
    const roles: RoleSpec[] = [];
    this.AT_LEAST_ONE_SEP({
      SEP: T.Comma,
      DEF: () => {
        roles.push(this.SUBRULE(this.roleName));
      },
    });
    return roles;
  });

  protected readonly addValue: Rule<Statement, [name: QualifiedName, position: number]> = this.RULE(
    'addValue',
    (name: QualifiedName, position: number): Statement => {
      this.CONSUME(K.add);
      this.CONSUME(K.value);
      const ifNotExists = this.SUBRULE(this.ifNotExists);
      const label = valueOf(this.CONSUME(T.StringLiteral));
      const place = this.OPTION((): Place => {
        const isBefore = this.OR<boolean>([
          { ALT: () => (this.CONSUME(K.before), true) },
          { ALT: () => (this.CONSUME(K.after), false) },
        ]);
        return { isBefore, label: valueOf(this.CONSUME1(T.StringLiteral)) };
      });
      const change: TypeChange = { kind: 'add value', ifNotExists, label, place };
      return { kind: 'alter type', name, change, position };
    },
  );

  protected readonly skipRest: Rule<void> = this.RULE('skipRest', (): void => {
    // A semicolon inside parentheses does not end the statement, because CREATE RULE can have several commands there.
    let depth = 0;
    this.MANY({
      GATE: () => depth > 0 || !this.isNext(T.Semicolon),
      DEF: () => {
        const { tokenType } = this.OR([
          { ALT: () => this.CONSUME(T.AnyToken) },
          { ALT: () => this.CONSUME(T.Semicolon) },
        ]);
        if (tokenType === T.LeftParen) depth++;
        else if (tokenType === T.RightParen) depth--;
      },
    });
  });
}
