// The dashboard. The part of the address after "#" names the view, and the channel, prefix, user or device in it.
import { initKey, isUnlocked } from './api.js';
import { initChannels, showChannels } from './channels.js';
import { initCharts, showCharts } from './charts.js';
import { initClients, showClients, showDevice } from './clients.js';
import { byId } from './dom.js';
import { follow } from './feed.js';
import { showEvents, showHealth } from './health.js';
import { showNamespaces } from './namespaces.js';
import { initPeers, showPeers } from './peers.js';
import { initValues, showValues } from './values.js';

/** @type {import('./feed.js').Cluster | undefined} */
let cluster;

function draw() {
  showHealth(cluster);
  // Only clusters with MQTT have sessions and routes, so those files are loaded when they are shown.
  if (!byId('sessions').hidden) import('./sessions.js').then((it) => it.showSessions());
  if (cluster === undefined || byId('cluster').hidden) return;
  showPeers(cluster);
  showCharts(cluster);
  showEvents(cluster);
  if (cluster.peers.some((peer) => peer.report?.routes) || !byId('routes').hidden)
    import('./routes.js').then((it) => cluster && it.showRoutes(cluster));
  showNamespaces(cluster);
}

function readAddress() {
  const [, view = 'cluster', subject = ''] = /^#(channels|values|clients|device|sessions)(?:\/(.*))?$/.exec(location.hash) ?? [];
  try {
    return { view, subject: decodeURIComponent(subject) };
  } catch {
    return { view, subject };
  }
}

function route() {
  const { view: asked, subject } = readAddress();
  const view = asked === 'device' ? 'clients' : asked;
  const shown = view === 'cluster' || isUnlocked() ? view : 'key';
  for (const id of ['cluster', 'key', 'channels', 'values', 'clients', 'sessions']) byId(id).hidden = id !== shown;
  for (const link of document.querySelectorAll('nav a')) link.setAttribute('aria-current', link.getAttribute('href') === `#${view}` ? 'page' : 'false');
  showChannels(shown === 'channels' ? subject : undefined);
  if (shown === 'values') showValues(subject);
  if (shown === 'clients') (asked === 'device' && subject ? showDevice : showClients)(subject);
  draw();
}

initPeers(draw);
initCharts(() => cluster && showCharts(cluster));
initChannels();
initValues();
initClients();
initKey(route);
addEventListener('hashchange', route);
setInterval(() => document.hidden || showHealth(cluster), 1000);
route();
byId('app').hidden = false;
follow((next) => {
  cluster = next;
  draw();
});
