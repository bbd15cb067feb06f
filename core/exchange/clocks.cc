#include "core/exchange/clocks.h"

#include "core/exchange/event_ids.h"
#include "core/members/event_order.h"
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

void tell_clocks(Node& node, const Endpoint& to, SyncCookie cookie) {
  send_clocks(node, to, cookie,
              {.members = node.member_time(),
               .events = node.events.time(),
               .queries = node.queries.time()});
}

void take_clocks(Node& node, Instant now, const RumourClocks& theirs, const DialOptions& dial) {
  if (dial.enter_time) {
    node.member_clock.join_clock(theirs.members);
    node.queries.join_clock(theirs.queries);
  }
  node.member_clock.witness_clock(theirs.members);
  node.queries.witness_clock(theirs.queries);
  node.publish();  // the other lanes judge by it what is said of their members
  take_event_clock(node, now, theirs.events, dial);
}

void take_event_clock(Node& node, Instant now, LamportTime time, const DialOptions& dial) {
  const bool taken =
      dial.enter_time ? time <= LamportClock::joined_max : node.events.believes(time);
  if (!taken) return;
  const bool ignore_old = dial.ignore_old || leaves_past_out(node);
  if (!ignore_old) expect_events(node, now, time);
  if (dial.enter_time) node.events.join_clock(time);
  node.events.witness_clock(time);
  if (ignore_old) node.events.raise_minimum(time);
  note_past_known(node);
}

}  // namespace starling
