/**
 * Generates the rows of TPC-H's tables (clause 4.2.3) as COPY lines, deterministically for a given scale and seed. Each
 * row has its own random stream. An order's lines are therefore identical when generated for the order's total and for
 * the `lineitem` table.
 */
import { SeededRandom } from '../../driver/random.ts';
import type { Random } from '../../workload.ts';
import type { TpchScale } from './scale.ts';
import { SUPPLIERS_PER_PART, supplierOf } from './scale.ts';
import {
  CONTAINERS,
  INSTRUCTIONS,
  MODES,
  NATIONS,
  PRIORITIES,
  REGIONS,
  SEGMENTS,
  TYPES,
  drawPartName,
  drawPhone,
  oneOf,
  textSource,
} from './drawn-values.ts';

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

interface Line {
  readonly cells: string;
  readonly isShipped: boolean;
  /** The line's price in hundredths, after discount and tax. */
  readonly price: number;
}

export class TpchRows {
  readonly #scale: TpchScale;
  readonly #seed: number;
  readonly #text: ReturnType<typeof textSource>;

  constructor(scale: TpchScale, seed: number) {
    this.#scale = scale;
    this.#seed = seed;
    this.#text = textSource(this.#random('text', 0));
  }

  *region(): Generator<string> {
    for (const [key, name] of REGIONS.entries()) {
      yield [key, name, this.#text(this.#random('text', 1 + key), 31, 115)].join('\t');
    }
  }

  *nation(): Generator<string> {
    for (const [key, [name, region]] of NATIONS.entries()) {
      yield [key, name, region, this.#text(this.#random('text', 10 + key), 31, 114)].join('\t');
    }
  }

  *supplier(): Generator<string> {
    const { factor, suppliers } = this.#scale;
    // Equal numbers of suppliers get complaints and recommendations, spread evenly over the keys.
    const remarked = Math.max(1, Math.round(5 * factor));
    const step = Math.floor(suppliers / (2 * remarked));
    for (let key = 1; key <= suppliers; key++) {
      const random = this.#random('supplier', key);
      const nation = random.between(0, NATIONS.length - 1);
      const remark = key % step === 0 ? key / step : 0;
      const about = remark % 2 === 1 ? 'Complaints' : 'Recommends';
      const text = this.#text(random, 25, 75);
      const comment = remark > 0 && remark <= 2 * remarked ? `Customer ${text}${about}` : text;
      yield [...this.#partner('Supplier', key, nation, random), comment].join('\t');
    }
  }

  *part(): Generator<string> {
    for (let key = 1; key <= this.#scale.parts; key++) {
      const random = this.#random('part', key);
      const maker = random.between(1, 5);
      yield [
        key,
        drawPartName(random),
        `Manufacturer#${maker}`,
        `Brand#${maker}${random.between(1, 5)}`,
        oneOf(random, TYPES),
        random.between(1, 50),
        oneOf(random, CONTAINERS),
        hundredths(retailPrice(key)),
        this.#text(random, 5, 22),
      ].join('\t');
    }
  }

  *partsupp(): Generator<string> {
    for (let part = 1; part <= this.#scale.parts; part++) {
      const random = this.#random('partsupp', part);
      for (let index = 0; index < SUPPLIERS_PER_PART; index++) {
        yield [
          part,
          supplierOf(this.#scale, part, index),
          random.between(1, 9999),
          hundredths(random.between(100, 100_000)),
          this.#text(random, 49, 198),
        ].join('\t');
      }
    }
  }

  *customer(): Generator<string> {
    for (let key = 1; key <= this.#scale.customers; key++) {
      const random = this.#random('customer', key);
      const nation = random.between(0, NATIONS.length - 1);
      const partner = this.#partner('Customer', key, nation, random);
      yield [...partner, oneOf(random, SEGMENTS), this.#text(random, 29, 116)].join('\t');
    }
  }

  /** Returns the columns that suppliers and customers share: key, name, address, nation, phone and balance. */
  #partner(kind: string, key: number, nation: number, random: Random): (string | number)[] {
    const contact = [this.#text(random, 10, 40), nation, drawPhone(random, nation)];
    return [key, numbered(kind, key), ...contact, hundredths(random.between(...BALANCE))];
  }

  *orders(): Generator<string> {
    const { customers, clerks, orders } = this.#scale;
    for (let index = 0; index < orders; index++) {
      const random = this.#random('order', index);
      const day = random.between(0, LAST_ORDER_DAY);
      const lines = [...this.#lines(random, orderKey(index), day)];
      const shipped = lines.filter(({ isShipped }) => isShipped).length;
      const status = shipped === 0 ? 'O' : shipped === lines.length ? 'F' : 'P';
      yield [
        orderKey(index),
        drawBuyer(random, customers),
        status,
        hundredths(Math.round(lines.reduce((sum, { price }) => sum + price, 0))),
        DATES[day],
        oneOf(random, PRIORITIES),
        numbered('Clerk', random.between(1, clerks)),
        0,
        this.#text(random, 19, 78),
      ].join('\t');
    }
  }

  *lineitem(): Generator<string> {
    for (let index = 0; index < this.#scale.orders; index++) {
      const random = this.#random('order', index);
      const day = random.between(0, LAST_ORDER_DAY);
      for (const { cells } of this.#lines(random, orderKey(index), day)) yield cells;
    }
  }

  *#lines(random: Random, order: number, orderDay: number): Generator<Line> {
    const count = random.between(1, 7);
    for (let line = 1; line <= count; line++) {
      const part = random.between(1, this.#scale.parts);
      const supplier = supplierOf(this.#scale, part, random.between(0, SUPPLIERS_PER_PART - 1));
      const quantity = random.between(1, 50);
      const [discount, tax] = [random.between(0, 10), random.between(0, 8)];
      const shipDay = orderDay + random.between(1, 121);
      const commitDay = orderDay + random.between(30, 90);
      const receiptDay = shipDay + random.between(1, 30);
      const isShipped = shipDay <= CURRENT_DAY;
      const returned = random.between(0, 1) === 0 ? 'R' : 'A';
      const price = quantity * retailPrice(part);
      const cells = [
        order,
        part,
        supplier,
        line,
        quantity,
        hundredths(price),
        hundredths(discount),
        hundredths(tax),
        receiptDay <= CURRENT_DAY ? returned : 'N',
        isShipped ? 'F' : 'O',
        DATES[shipDay],
        DATES[commitDay],
        DATES[receiptDay],
        oneOf(random, INSTRUCTIONS),
        oneOf(random, MODES),
        this.#text(random, 10, 43),
      ].join('\t');
      yield { cells, isShipped, price: (price * (100 - discount) * (100 + tax)) / 10_000 };
    }
  }

  #random(table: (typeof STREAMS)[number], row: number): Random {
    return new SeededRandom(this.#seed * STREAMS.length + STREAMS.indexOf(table), row);
  }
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
