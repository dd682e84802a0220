/** Computes FIRST sets from the productions that chevrotain has recorded: the tokens with which each can start. */
import {
  Alternation,
  type IProduction,
  NonTerminal,
  Option,
  Repetition,
  RepetitionWithSeparator,
  type Rule,
  Terminal,
} from 'chevrotain';

export interface FirstSet {
  /** The `tokenTypeIdx` of token types and categories. */
  readonly types: ReadonlySet<number>;
  readonly canBeEmpty: boolean;
}

/** A production that contains other productions, as opposed to a token or a reference to a rule. */
export type Composite = IProduction & { readonly idx: number; readonly definition: IProduction[] };

const OPTIONAL = [Option, Repetition, RepetitionWithSeparator];

export class FirstSets {
  readonly #byRule = new Map<Rule, FirstSet>();

  ofSequence(parts: readonly IProduction[]): FirstSet {
    const types = new Set<number>();
    for (const part of parts) {
      const first = this.of(part);
      for (const type of first.types) types.add(type);
      if (!first.canBeEmpty) return { types, canBeEmpty: false };
    }
    return { types, canBeEmpty: true };
  }

  of(part: IProduction): FirstSet {
    if (part instanceof Terminal) {
      return { types: new Set([part.terminalType.tokenTypeIdx ?? 0]), canBeEmpty: false };
    }
    if (part instanceof NonTerminal) {
      return this.#byRule.getOrInsertComputed(part.referencedRule, (rule) =>
        this.ofSequence(rule.definition),
      );
    }
    const { definition } = part as Composite;
    if (part instanceof Alternation) {
      const alternatives = definition.map((each) => this.of(each));
      return {
        types: new Set(alternatives.flatMap(({ types }) => [...types])),
        canBeEmpty: alternatives.some(({ canBeEmpty }) => canBeEmpty),
      };
    }
    const { types, canBeEmpty } = this.ofSequence(definition);
    return { types, canBeEmpty: canBeEmpty || OPTIONAL.some((kind) => part instanceof kind) };
  }
}
