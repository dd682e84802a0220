/**
 * Generates the rows of TPC-H's tables (clause 4.2.3) as COPY lines, deterministically for a given scale and seed. Each
 * row has its own random stream. An order's lines are therefore identical when generated for the order's total and for
 * the `lineitem` table.
 *
 * The values follow clause 4.2.2. Part names and comments use this project's own word lists. The words that the queries
 * search for occur about as often as in the specification.
 */
import { SeededRandom } from '../../driver/random.ts';
import { sumBy } from '../../statistics.ts';
import type { Random } from '../../workload.ts';
import type { TpchScale } from './scale.ts';
import { SUPPLIERS_PER_PART, supplierOf } from './scale.ts';

const TEXT_LENGTH = 1 << 18;

/** The name and region of each nation, indexed by nation key. */
const NATIONS: readonly (readonly [string, number])[] = [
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
const REGIONS = ['AFRICA', 'AMERICA', 'ASIA', 'EUROPE', 'MIDDLE EAST'];
const SEGMENTS = ['AUTOMOBILE', 'BUILDING', 'FURNITURE', 'HOUSEHOLD', 'MACHINERY'];
const PRIORITIES = ['1-URGENT', '2-HIGH', '3-MEDIUM', '4-NOT SPECIFIED', '5-LOW'];
const INSTRUCTIONS = ['COLLECT COD', 'DELIVER IN PERSON', 'NONE', 'TAKE BACK RETURN'];
const MODES = ['AIR', 'FOB', 'MAIL', 'RAIL', 'REG AIR', 'SHIP', 'TRUCK'];
const TYPES = combined(
  ['ECONOMY', 'LARGE', 'MEDIUM', 'PROMO', 'SMALL', 'STANDARD'],
  ['ANODIZED', 'BRUSHED', 'BURNISHED', 'PLATED', 'POLISHED'],
  ['BRASS', 'COPPER', 'NICKEL', 'STEEL', 'TIN'],
);
const CONTAINERS = combined(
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

function oneOf(random: Random, values: readonly string[]): string {
  return values[random.between(0, values.length - 1)] ?? '';
}

function drawPartName(random: Random): string {
  const chosen = new Set<string>();
  while (chosen.size < 5) chosen.add(oneOf(random, NAME_WORDS));
  return [...chosen].join(' ');
}

/** Draws a phone number whose first two digits identify the nation. */
function drawPhone(random: Random, nation: number): string {
  const [area, line] = [random.between(100, 999), random.between(100, 999)];
  return `${nation + 10}-${area}-${line}-${random.between(1000, 9999)}`;
}

/** Returns a function that draws comments, as random substrings of one long generated text. */
function textSource(source: Random): (random: Random, min: number, max: number) => string {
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

const DAY_MS = 86_400_000;
/** The first order date, 1992-01-01, in days since the Unix epoch. The other day numbers in this file count from it. */
const FIRST_DAY = Date.UTC(1992, 0, 1) / DAY_MS;
const LAST_ORDER_DAY = Date.UTC(1998, 7, 2) / DAY_MS - FIRST_DAY;
/**
 * The specification's current date. Lines received by then may have been returned, and lines shipped by then are
 * finished.
 */
const CURRENT_DAY = Date.UTC(1995, 5, 17) / DAY_MS - FIRST_DAY;
const DATES = Array.from({ length: LAST_ORDER_DAY + 200 }, (_, day) =>
  new Date((FIRST_DAY + day) * DAY_MS).toISOString().slice(0, 10),
);
/** Range of an account balance, in hundredths. */
const BALANCE = [-99_999, 999_999] as const;

const STREAMS = ['part', 'supplier', 'partsupp', 'customer', 'order', 'text'] as const;
type Stream = (typeof STREAMS)[number];

type Cells = readonly (string | number | undefined)[];
type RowsOf = (key: number, random: Random) => readonly Cells[];

/** Returns the COPY lines of each table. They can be read once. */
export function tpchRows(scale: TpchScale, seed: number) {
  const streamOf = (stream: Stream, row: number): Random =>
    new SeededRandom(seed * STREAMS.length + STREAMS.indexOf(stream), row);
  const text = textSource(streamOf('text', 0));

  /** `rowsOf` returns the rows that belong to one key. */
  function* table(stream: Stream, first: number, count: number, rowsOf: RowsOf): Generator<string> {
    for (let key = first; key < first + count; key++)
      for (const cells of rowsOf(key, streamOf(stream, key))) yield cells.join('\t');
  }

  /** Returns the columns that suppliers and customers share: key, name, address, nation, phone and balance. */
  function partner(kind: string, key: number, nation: number, random: Random): Cells {
    const contact = [text(random, 10, 40), nation, drawPhone(random, nation)];
    return [key, numbered(kind, key), ...contact, hundredths(random.between(...BALANCE))];
  }

  function drawOrder(index: number, random: Random) {
    const day = random.between(0, LAST_ORDER_DAY);
    const length = random.between(1, 7);
    const lines = Array.from({ length }, (_, i) => drawLine(random, orderKey(index), i + 1, day));
    return { day, lines };
  }

  /** The result's `price` is in hundredths, after discount and tax. */
  function drawLine(random: Random, order: number, line: number, orderDay: number) {
    const part = random.between(1, scale.parts);
    const supplier = supplierOf(scale, part, random.between(0, SUPPLIERS_PER_PART - 1));
    const quantity = random.between(1, 50);
    const [discount, tax] = [random.between(0, 10), random.between(0, 8)];
    const shipDay = orderDay + random.between(1, 121);
    const commitDay = orderDay + random.between(30, 90);
    const receiptDay = shipDay + random.between(1, 30);
    const isShipped = shipDay <= CURRENT_DAY;
    const returned = random.between(0, 1) === 0 ? 'R' : 'A';
    const price = quantity * retailPrice(part);
    const amounts = [price, discount, tax].map(hundredths);
    const state = [receiptDay <= CURRENT_DAY ? returned : 'N', isShipped ? 'F' : 'O'];
    const dates = [shipDay, commitDay, receiptDay].map((day) => DATES[day]);
    const notes = [oneOf(random, INSTRUCTIONS), oneOf(random, MODES), text(random, 10, 43)];
    const cells = [order, part, supplier, line, quantity, ...amounts, ...state, ...dates, ...notes];
    return { cells, isShipped, price: (price * (100 - discount) * (100 + tax)) / 10_000 };
  }

  // Equal numbers of suppliers get complaints and recommendations, spread evenly over the keys.
  const remarked = Math.max(1, Math.round(5 * scale.factor));
  const step = Math.floor(scale.suppliers / (2 * remarked));

  return {
    region: REGIONS.map(
      (name, key) => `${key}\t${name}\t${text(streamOf('text', 1 + key), 31, 115)}`,
    ),
    nation: NATIONS.map((nation, key) =>
      [key, ...nation, text(streamOf('text', 10 + key), 31, 114)].join('\t'),
    ),
    supplier: table('supplier', 1, scale.suppliers, (key, random) => {
      const nation = random.between(0, NATIONS.length - 1);
      const remark = key % step === 0 ? key / step : 0;
      const about = remark % 2 === 1 ? 'Complaints' : 'Recommends';
      const plain = text(random, 25, 75);
      const comment = remark > 0 && remark <= 2 * remarked ? `Customer ${plain}${about}` : plain;
      return [[...partner('Supplier', key, nation, random), comment]];
    }),
    part: table('part', 1, scale.parts, (key, random) => {
      const maker = random.between(1, 5);
      const name = drawPartName(random);
      const origin = [`Manufacturer#${maker}`, `Brand#${maker}${random.between(1, 5)}`];
      const form = [oneOf(random, TYPES), random.between(1, 50), oneOf(random, CONTAINERS)];
      return [[key, name, ...origin, ...form, hundredths(retailPrice(key)), text(random, 5, 22)]];
    }),
    partsupp: table('partsupp', 1, scale.parts, (part, random) =>
      Array.from({ length: SUPPLIERS_PER_PART }, (_, index) => {
        const offer = [random.between(1, 9999), hundredths(random.between(100, 100_000))];
        return [part, supplierOf(scale, part, index), ...offer, text(random, 49, 198)];
      }),
    ),
    customer: table('customer', 1, scale.customers, (key, random) => {
      const common = partner('Customer', key, random.between(0, NATIONS.length - 1), random);
      return [[...common, oneOf(random, SEGMENTS), text(random, 29, 116)]];
    }),
    orders: table('order', 0, scale.orders, (index, random) => {
      const { day, lines } = drawOrder(index, random);
      const shipped = lines.filter(({ isShipped }) => isShipped).length;
      const status = shipped === 0 ? 'O' : shipped === lines.length ? 'F' : 'P';
      const total = hundredths(Math.round(sumBy(lines, ({ price }) => price)));
      const sale = [orderKey(index), drawBuyer(random, scale.customers), status, total, DATES[day]];
      const priority = oneOf(random, PRIORITIES);
      const clerk = numbered('Clerk', random.between(1, scale.clerks));
      return [[...sale, priority, clerk, 0, text(random, 19, 78)]];
    }),
    lineitem: table('order', 0, scale.orders, (index, random) =>
      drawOrder(index, random).lines.map(({ cells }) => cells),
    ),
  };
}

/** Returns a sparse order key. Only the first 8 of every 32 keys are used. */
function orderKey(index: number): number {
  return Math.floor(index / 8) * 32 + (index % 8) + 1;
}

/** Draws the customer of an order. Every third customer never orders anything. */
function drawBuyer(random: Random, customers: number): number {
  for (;;) {
    const key = random.between(1, customers);
    if (key % 3 !== 0) return key;
  }
}

function retailPrice(part: number): number {
  return 90_000 + (Math.floor(part / 10) % 20_001) + 100 * (part % 1000);
}

function numbered(what: string, key: number): string {
  return `${what}#${String(key).padStart(9, '0')}`;
}

function hundredths(amount: number): string {
  return (amount / 100).toFixed(2);
}
