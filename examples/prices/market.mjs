// A stand-in for a market: it prints 1,000 moving prices as KEY<TAB>VALUE, for `scripts/kafka produce`.
// When it ends, it prints the sum of the last prices. Every board must then show the same sum.
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';

const { RATE = '2000', DURATION = '120' } = process.env;
const [COUNT, STEP_MS] = [1000, 50];
const letter = (/** @type {number} */ n) => String.fromCharCode(65 + (Math.floor(n) % 26));
const stocks = Array.from({ length: COUNT }, (_, i) => ({
  symbol: letter(i / 39) + letter(i / 3) + letter(i * 7),
  cents: 1000 + Math.floor(Math.random() * 40_000),
}));

/** @param {{ symbol: string, cents: number }[]} changed */
async function print(changed) {
  const lines = changed.map(({ symbol, cents }) => `${symbol}\t${JSON.stringify({ cents })}\n`);
  if (!process.stdout.write(lines.join(''))) await once(process.stdout, 'drain');
}

function move() {
  const stock = stocks[Math.floor(Math.random() * COUNT)];
  stock.cents = Math.max(1, stock.cents + Math.round((Math.random() - 0.5) * 20));
  return { ...stock };
}

await print(stocks);
for (const end = Date.now() + Number(DURATION) * 1000; Date.now() < end ; await sleep(STEP_MS))
  await print(Array.from({ length: (Number(RATE) * STEP_MS) / 1000 }, move));
console.error(`The market has closed. The sum of all prices is ${(stocks.reduce((sum, { cents }) => sum + cents, 0) / 100).toFixed(2)}.`);
