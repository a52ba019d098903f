// What clients say goes to the judge and to the stop-watch. clients.mjs has the list of events.

/** @report: the stop-watch of that client; @often(channel): its silence means something; @roams(who). */
export function testify(event, { checker, report, often = () => true, roams = () => false }) {
  const { e, t, who, channel, peer } = event;
  if (e === 'ack') {
    if (event.offset === undefined) checker.ackUnplaced(channel, event.id);
    else checker.ack(channel, event.id, event.offset, event.epoch);
    if (often(channel)) report.acked(channel, t);
  } else if (e === 'pub') {
    checker.delivered(who, channel, event);
    if (!roams(who)) report.delivered(who, channel, t, often(channel));
  } else if (e === 'sub' || e === 'at') {
    if (e === 'sub') checker.subscribed(who, channel, event);
    else checker.begun(who, channel, event);
    if (roams(who)) report.roams(who, t, true);
    else report.up(who, channel, peer, t);
  } else if (e === 'read') checker.read(who, channel, event);
  else if (e === 'refused') checker.refused(who, channel, event);
  else if (e === 'gap') checker.gap(who, channel, event);
  else if (e === 'down' && roams(who)) report.roams(who, t, false);
  else if (e === 'down') report.down(who);
  else if (e === 'mqtt_ack') checker.mqtt.ack(event);
  else if (e === 'mqtt_got') checker.mqtt.delivered(event);
  else if (e === 'mqtt_online') checker.mqtt.online(event);
  else if (e === 'mqtt_event') checker.mqtt.event(event);
  else if (e === 'mqtt_retained') checker.mqtt.retained(event);
}
