#include "core/exchange/clocks.h"

#include "core/node/cookie.h"
#include "core/node/send.h"

namespace starling {

namespace {

void send_clocks(Node& node, const Endpoint& to, SyncCookie cookie, const RumourClocks& message) {
  std::array<std::byte, 32> room;
  Writer out(room);
  encode(cookie, message, out);
  send_uncompressed(node, to, out.written());
}

}  // namespace

void ask_for_clocks(Node& node, const Endpoint& peer) {
  send_clocks(node, peer, cookie_for(node, peer.address), {.asks = true});
}

void take_clocks(Node& node, const Endpoint& from, SyncCookie cookie, const RumourClocks& message) {
  if (message.asks) {
    return send_clocks(node, from, cookie,
                       {.members = node.member_time(), .queries = node.queries.time()});
  }
  if (node.options.swim.streams || cookie != cookie_for(node, from.address)) return;
  node.member_clock.witness_clock(message.members);
  node.queries.witness_clock(message.queries);
}

}  // namespace starling
