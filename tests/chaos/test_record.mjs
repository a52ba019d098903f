// A new run replaces its section of the failover record, and leaves the rest of the page alone.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withSection } from './record.mjs';

const TITLES = ['Three voters', 'Five voters', 'Three voters with Kafka'];
const page = `# Record\n\n${[...TITLES, 'Limits'].map((title) => `## ${title}\n\nold\n`).join('\n')}`;
const sectionsOf = (text) => text.split(/^(?=## )/m);

for (const title of TITLES) {
  test(`a run replaces only the section "${title}"`, () => {
    const heading = `## ${title}\n`;
    const wanted = sectionsOf(page).map((old) => (old.startsWith(heading) ? `${heading}\nnew\n\n` : old));
    assert.deepEqual(sectionsOf(withSection(page, title, 'new')), wanted);
  });
}

test('the first run of its kind adds a section', () => {
  assert.equal(withSection('', 'A', 'one'), '## A\n\none\n');
  assert.equal(withSection('# T\n\n## A\n\none\n', 'B', 'two'), '# T\n\n## A\n\none\n\n## B\n\ntwo\n');
});
