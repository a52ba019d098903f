// A stand-in for a language model. Replace it with the streaming call of your provider's SDK.
import { setTimeout as sleep } from 'node:timers/promises';

const TEXT = `I am only a stand-in, so I will tell you how this answer reaches you.

The backend publishes each piece to a channel that exists for this answer alone. It does not know whether anybody is \
reading. The page keeps the channel's name in its address, and asks for everything from the first position on.

So reload the page now, or open its address in another tab. What I have said comes from the channel's history, and \
the rest follows live, in the same stream. You may also kill a peer. No word is lost or said twice, and nobody pays \
for a second answer.`;

/**
 * The answer, piece by piece.
 * @param {string} _question
 */
export async function* complete(_question) {
  for (const piece of TEXT.split(/(?=\s)/)) {
    await sleep(40 + Math.random() * 120);
    yield piece;
  }
}
