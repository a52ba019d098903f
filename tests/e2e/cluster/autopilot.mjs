// What candidates do by themselves when a spare is broken, a seat stays open, or their files change.
// refresh.mjs has the replacement of machines and the zones.
import assert from 'node:assert/strict';
import { story } from '../lib/peers.mjs';
import { enterNetwork, sideBySide } from '../lib/site.mjs';
import { until } from '../lib/wait.mjs';

await enterNetwork(import.meta.url);

async function found(site) {
  const voters = await site.serve(...[...'abc'].map((zone) => site.add(site.file(3), { zone })));
  await site.settle(3);
  return voters;
}

story('a spare that copies nothing is passed over, though its zone is the best', () =>
  sideBySide([{ replaceAfter: '1h' }], async (site) => {
    const [a, , c] = await found(site);
    const broken = site.add(c.file, { zone: 'c' }).blockReplication();
    site.launch(broken);
    const [healthy] = await site.serve(site.add(a.file, { zone: 'a' }));
    await until('the voters see both', 20_000, async () => (await a.status()).others.length === 2, { every: 100 });
    await site.halt('terminate', c); // so they do not wait for replace_after
    assert.ok((await site.settle(3)).includes(healthy));
  }));

story('a new candidate is not ready while a seat is open, but an edge is', () =>
  sideBySide([{ replaceAfter: '1h' }], async (site) => {
    const [, , c] = await found(site);
    await site.halt('kill', c);
    const candidate = site.add(c.file);
    site.launch(candidate);
    await site.serve(site.add(site.file()));
    await until('it names the absent voter', 20_000, async () => {
      const { code, reason } = (await candidate.readyz()).json();
      assert.match(`${code}: ${reason}`, new RegExp(`^seat_open: .* ${c.name} `));
      return true;
    }, { every: 100 });
    await site.serve(c, candidate);
    assert.ok((await site.settle(3)).includes(c));
  }));

story('the voters follow a new number once all their files have it', () =>
  sideBySide([{ replaceAfter: '2s', directories: true }], async (site) => {
    const voters = await found(site);
    await site.serve(site.add(site.file(5)), site.add(site.file(5)));
    for (const voter of voters) {
      await site.settle(3);
      voter.configure(site.file(5));
      voter.signal('SIGHUP');
      await voter.logged(/restart.*=voters\b/, 20_000);
      await site.halt('terminate', voter);
      await site.serve(voter);
    }
    await site.settle(5);
  }));
