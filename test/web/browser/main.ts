// Measures the time to the first screen and to search results with 10,000 agents. Run `node test/web/browser/main.ts`.

import { median } from '../../median.ts';
import { startChromium } from './chromium.ts';
import { crowdScene } from './scenes.ts';
import { openStage } from './stage.ts';

const [RUNS, DAYS] = [7, 13];

/** A browser script that measures the milliseconds from `start` until the table contains the text. */
const timeOf = (text: string, start: string): string => `new Promise((resolve) => {
  const startMs = ${start};
  const look = () => document.querySelector('.spend tbody')?.textContent.includes('${text}')
    ? resolve(performance.now() - startMs) : requestAnimationFrame(look);
  look();
})`;
const typing = (text: string): string =>
  `(Object.assign(document.querySelector('[type=search]'), { value: '${text}' }).dispatchEvent(new Event('input')), performance.now())`;

const browser = await startChromium();
const stage = await openStage(browser, crowdScene(DAYS));
// Use a new tab, because the stage's tab has a frozen clock.
const page = await browser.newPage({ timezoneId: 'UTC' });
const measure = async (run: (at: number) => Promise<number>): Promise<string> => {
  const times: number[] = [];
  for (let at = 0; at <= RUNS; at++) {
    // The server caches responses for a second.
    stage.clock.advance(2_000);
    times.push(await run(at));
  }
  return `${median(times.slice(1)).toFixed(0)} ms, the first after a start ${times[0]?.toFixed(0)} ms`;
};

const firstScreen = await measure(async () => {
  await page.goto(stage.url, { waitUntil: 'commit' });
  return page.evaluate(timeOf('team-', '0'));
});
await page.goto(`${stage.url}?by=agent`);
await page.locator('.spend tbody').waitFor();
const search = await measure((at) => page.evaluate(timeOf(`-47${at}5`, typing(`-47${at}`))));
const overview = await (await fetch(`${stage.url}v1/page/overview`)).arrayBuffer();
console.log(`10,000 agents with ${DAYS + 1} days of history, medians of ${RUNS} runs`);
console.log(`first screen: ${firstScreen}\nsearch: ${search}\noverview: ${overview.byteLength} bytes`);
await stage.close();
await browser.close();
