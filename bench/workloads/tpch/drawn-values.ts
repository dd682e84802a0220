/**
 * Value lists and text generators for TPC-H's columns (clause 4.2.2). Part names and comments use this project's own
 * word lists. The words that the queries search for occur about as often as in the specification.
 */
import type { Random } from '../../workload.ts';

const TEXT_LENGTH = 1 << 18;

/** The name and region of each nation, indexed by nation key. */
export const NATIONS: readonly (readonly [string, number])[] = [
  ['ALGERIA', 0],
  ['ARGENTINA', 1],
  ['BRAZIL', 1],
  ['CANADA', 1],
  ['EGYPT', 4],
  ['ETHIOPIA', 0],
  ['FRANCE', 3],
  ['GERMANY', 3],
  ['INDIA', 2],
  ['INDONESIA', 2],
  ['IRAN', 4],
  ['IRAQ', 4],
  ['JAPAN', 2],
  ['JORDAN', 4],
  ['KENYA', 0],
  ['MOROCCO', 0],
  ['MOZAMBIQUE', 0],
  ['PERU', 1],
  ['CHINA', 2],
  ['ROMANIA', 3],
  ['SAUDI ARABIA', 4],
  ['VIETNAM', 2],
  ['RUSSIA', 3],
  ['UNITED KINGDOM', 3],
  ['UNITED STATES', 1],
];
export const REGIONS = ['AFRICA', 'AMERICA', 'ASIA', 'EUROPE', 'MIDDLE EAST'];
export const SEGMENTS = ['AUTOMOBILE', 'BUILDING', 'FURNITURE', 'HOUSEHOLD', 'MACHINERY'];
export const PRIORITIES = ['1-URGENT', '2-HIGH', '3-MEDIUM', '4-NOT SPECIFIED', '5-LOW'];
export const INSTRUCTIONS = ['COLLECT COD', 'DELIVER IN PERSON', 'NONE', 'TAKE BACK RETURN'];
export const MODES = ['AIR', 'FOB', 'MAIL', 'RAIL', 'REG AIR', 'SHIP', 'TRUCK'];
export const TYPES = combined(
  ['ECONOMY', 'LARGE', 'MEDIUM', 'PROMO', 'SMALL', 'STANDARD'],
  ['ANODIZED', 'BRUSHED', 'BURNISHED', 'PLATED', 'POLISHED'],
  ['BRASS', 'COPPER', 'NICKEL', 'STEEL', 'TIN'],
);
export const CONTAINERS = combined(
  ['JUMBO', 'LG', 'MED', 'SM', 'WRAP'],
  ['BAG', 'BOX', 'CAN', 'CASE', 'DRUM', 'JAR', 'PACK', 'PKG'],
);

/**
 * Words for part names, which have five words each. The list is as long as the specification's, so each word occurs in
 * about 5 % of the names.
 */
const NAME_WORDS = words(`
  amber apricot ash auburn azure bamboo beige birch blue brass brick bronze brown buff cedar cherry chestnut clay
  cobalt copper coral cream crimson cyan dark denim dusk ebony ecru emerald fawn fern flame flax flint forest fuchsia
  garnet ginger gold granite grape grass green grey hazel heather honey indigo iris ivory jade jasmine jet khaki lemon
  light lilac lime linen mahogany maroon mauve mint moss mustard navy oak ochre olive onyx opal orange peach pearl pine
  pink plum purple red rose ruby rust saffron sage sand scarlet sepia silver slate teal white`);

const ADJECTIVES = words(`
  busy calm careful cold early express fair final heavy late light open plain quick regular special steady urgent`);
const NOUNS = words(`
  accounts boxes carriers claims crates deposits drivers goods invoices offers packages pallets parcels prices requests
  returns terms`);
const VERBS = words('arrive change go leave move rest return stay travel wait');
const PLACES = words('above across after along among before behind below beside near under');

function words(text: string): readonly string[] {
  return text.trim().split(/\s+/);
}

/** Returns every combination of one word from each list, joined with spaces. */
function combined(...parts: readonly (readonly string[])[]): readonly string[] {
  return parts.reduce((all, part) =>
    all.flatMap((left) => part.map((right) => `${left} ${right}`)),
  );
}

export function oneOf(random: Random, values: readonly string[]): string {
  return values[random.between(0, values.length - 1)] ?? '';
}

export function drawPartName(random: Random): string {
  const chosen = new Set<string>();
  while (chosen.size < 5) chosen.add(oneOf(random, NAME_WORDS));
  return [...chosen].join(' ');
}

/** Draws a phone number whose first two digits identify the nation. */
export function drawPhone(random: Random, nation: number): string {
  const [area, line] = [random.between(100, 999), random.between(100, 999)];
  return `${nation + 10}-${area}-${line}-${random.between(1000, 9999)}`;
}

/** Returns a function that draws comments, as random substrings of one long generated text. */
export function textSource(source: Random): (random: Random, min: number, max: number) => string {
  const sentence = [ADJECTIVES, NOUNS, ADJECTIVES, NOUNS, VERBS, PLACES];
  let text = '';
  while (text.length < TEXT_LENGTH) {
    const [kind, subject, otherKind, object, verb, place] = sentence.map((list) =>
      oneOf(source, list),
    );
    text += `${kind} ${subject} ${verb} ${place} ${otherKind} ${object}. `;
  }
  return (random, lengthMin, lengthMax) => {
    const length = random.between(lengthMin, lengthMax);
    const start = random.between(0, TEXT_LENGTH - length);
    return text.slice(start, start + length);
  };
}
