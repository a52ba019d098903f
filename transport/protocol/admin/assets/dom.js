// Builds and updates the page. Text only ever becomes a text node, so no name or message can be markup.

/** @typedef {Node | string | number | false | null | undefined} Child */
/** @typedef {Record<string, string | number | boolean | undefined>} Attributes */

const SVG_TAGS = new Set(['svg', 'path', 'rect', 'line']);

/** @param {Child[]} children */
function nodesOf(children) {
  return children
    .filter((child) => child !== false && child !== null && child !== undefined && child !== '')
    .map((child) => (child instanceof Node ? child : document.createTextNode(String(child))));
}

/**
 * @param {string} spec the tag and its classes, such as "td.number"
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
export function el(spec, attributes = {}, ...children) {
  const [tag, ...classes] = spec.split('.');
  const node = SVG_TAGS.has(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  if (classes.length > 0) node.setAttribute('class', classes.join(' '));
  for (const [name, value] of Object.entries(attributes))
    if (value !== undefined && value !== false) node.setAttribute(name, value === true ? '' : String(value));
  node.append(...nodesOf(children));
  return node;
}

/**
 * Gives `parent` these children, but keeps the nodes that it has. So focus, selection and scrolling survive.
 * @param {Element} parent
 * @param {Child[]} children
 */
export function update(parent, ...children) {
  const wanted = nodesOf(children);
  wanted.forEach((next, i) => {
    const old = parent.childNodes[i];
    if (old === undefined) parent.append(next);
    else if (old.nodeName !== next.nodeName) old.replaceWith(next);
    else if (old instanceof Element && next instanceof Element) copyElement(old, next);
    else if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild?.remove();
}

/**
 * @param {Element} to
 * @param {Element} from
 */
function copyElement(to, from) {
  for (const name of to.getAttributeNames()) if (!from.hasAttribute(name)) to.removeAttribute(name);
  for (const { name, value } of from.attributes) if (to.getAttribute(name) !== value) to.setAttribute(name, value);
  update(to, ...from.childNodes);
}

/** @param {string} id */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/** @param {string} id */
export function inputOf(id) {
  return /** @type {HTMLInputElement} */ (byId(id));
}

/**
 * Calls `handle` with the value of a button below `id`, also of one that is added later.
 * @param {string} id
 * @param {(value: string) => void} handle
 */
export function onButton(id, handle) {
  byId(id).addEventListener('click', ({ target }) => {
    const button = /** @type {Element} */ (target).closest('button');
    if (button !== null) handle(button.value);
  });
}

/**
 * @param {string} id
 * @param {() => void} handle
 */
export function onSubmit(id, handle) {
  byId(id).addEventListener('submit', (event) => {
    event.preventDefault();
    handle();
  });
}

/**
 * The first line of a card.
 * @param {string} title
 * @param {Child[]} aside
 */
export function heading(title, ...aside) {
  return el('div.heading', {}, el('h2', {}, title), el('span.aside', {}, ...aside));
}

/**
 * On a narrow screen each row becomes a block, and each cell shows its column's name.
 * @param {string[]} columns a name that ends with "#" is a column of numbers
 * @param {Child[][]} rows
 */
export function table(columns, rows) {
  const names = columns.map((column) => column.replace('#', ''));
  const kinds = columns.map((column) => (column.endsWith('#') ? '.number' : ''));
  const head = el('tr', {}, ...names.map((name, i) => el(`th${kinds[i]}`, { scope: 'col' }, name)));
  const body = rows.map((cells) => el('tr', {}, ...cells.map((cell, i) => el(`td${kinds[i]}`, { 'data-label': names[i] }, cell))));
  return el('div.table', {}, el('table', {}, el('thead', {}, head), el('tbody', {}, ...body)));
}

/** @param {string} [user] */
export const userLink = (user) => (user ? link('clients', user) : el('span.muted', {}, 'anonymous'));

/**
 * @param {string} view
 * @param {string} name
 */
export const link = (view, name) => el('a', { href: `#${view}/${encodeURIComponent(name)}` }, el('bdi', {}, name));

/**
 * @param {Child[]} items
 * @param {number} total
 */
export function chips(items, total) {
  return el('ul.chips', {}, ...items.map((item) => el('li', {}, item)), total > items.length && el('li.muted', {}, `${total - items.length} more`));
}

/**
 * @param {number} share from 0 to 1
 * @param {string} kind a further class
 */
export function bar(share, kind = 'plain') {
  const width = share > 0 ? Math.min(100, Math.max(2, share * 100)) : 0;
  return el(`svg.bar.${kind}`, { 'aria-hidden': 'true' }, el('rect', { width: `${width.toFixed(1)}%`, height: '100%', rx: 2 }));
}
