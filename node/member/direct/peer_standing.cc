#include "node/member/direct/peer_standing.h"

#include <array>

namespace starling::member {
namespace {

constexpr int peers_per_round = 3;

std::array<std::byte, 2> standing_message(DirectMessageKind kind, std::uint8_t flags) {
  return {static_cast<std::byte>(kind), std::byte{flags}};
}

}  // namespace

PeerStanding::PeerStanding(Context& context, DirectDispatcher& direct)
    : direct_(direct), timer_(context, [this] { ask(); }) {
  direct_.read({DirectMessageKind::standing_request}, [this](const ReplyTo& from, Bytes request) {
    if (request.size() >= 2)
      direct_.reply(from, standing_message(DirectMessageKind::standing, own_));
  });
  direct_.read({DirectMessageKind::standing}, [this](const ReplyTo& from, Bytes response) {
    if (!from.proven || from.fleet || response.size() < 2) return;
    const auto flags = std::to_integer<std::uint8_t>(response[1]);
    if (watches_ && (flags & leaving) != 0) leavers_.insert(key_of(from.at));
    end_searches([&](Search& search) {
      (flags & search.flag) != 0 ? void(search.result.peer = from.at)
                                 : void(search.result.others.insert(key_of(from.at)));
      return search.result.peer.has_value();
    });
  });
}

void PeerStanding::find_peer(Flag flag, GiveUp give_up, Done done) {
  searches_.push_back({flag, std::move(give_up), std::move(done)});
  ask();
}

void PeerStanding::watch_leaves(bool watches) {
  watches_ = watches;
  ask();
}

void PeerStanding::ask() {
  end_searches([](const Search& search) { return search.give_up(search.result); });
  if (searches_.empty() && !watches_) return;
  timer_.after(request_interval);
  for (int i = 0; i < peers_per_round; ++i)
    direct_.send_to_random_peer(standing_message(DirectMessageKind::standing_request, 0));
}

void PeerStanding::end_searches(const std::function<bool(Search&)>& ends) {
  std::list<Search> ended;
  for (auto search = searches_.begin(); search != searches_.end();) {
    const auto current = search++;
    if (ends(*current)) ended.splice(ended.end(), searches_, current);
  }
  for (const Search& search : ended) search.done(search.result);
}

}  // namespace starling::member
