#include "node/member/direct/peer_standing.h"

#include <array>

#include "core/base/endpoint.h"

namespace starling::member {
namespace {

// Append only: the values are part of the wire protocol.
constexpr unsigned established_flag = 1, leaving_flag = 4, lists_failed_flag = 8;
constexpr Duration standing_interval = std::chrono::milliseconds(100);
// The number grows with that of leaving peers, because all may have to respond.
constexpr std::size_t asked_peers_min = 3, asked_peers_max = 128;

std::array<std::byte, 2> standing_message(DirectMessageKind kind, unsigned flags) {
  return {static_cast<std::byte>(kind), static_cast<std::byte>(flags)};
}

Endpoint standing_key(const Endpoint& at) {
  return {unmapped(at.address), at.port};
}

}  // namespace

PeerStanding::PeerStanding(Context& context, DirectDispatcher& direct,
                           std::function<void()> on_failed_peers)
    : direct_(direct), timer_(context, [this] { continue_search(); }) {
  direct_.read(
      {DirectMessageKind::standing_request}, [=, this](const ReplyTo& from, Bytes request) {
        if (request.size() < 2) return;
        if ((std::to_integer<unsigned>(request[1]) & lists_failed_flag) != 0) on_failed_peers();
        const unsigned flags = (established_ ? established_flag : 0) | (leaves_ ? leaving_flag : 0);
        direct_.reply(from, standing_message(DirectMessageKind::standing, flags));
      });
  direct_.read({DirectMessageKind::standing}, std::bind_front(&PeerStanding::on_response, this));
}

void PeerStanding::on_response(const ReplyTo& from, Bytes response) {
  if (!from.proven || from.fleet || response.size() < 2) return;
  const auto flags = std::to_integer<unsigned>(response[1]);
  leaving_.erase(standing_key(from.at));  // it may have restarted
  if (leaves_ && (flags & leaving_flag) != 0) leaving_.insert(standing_key(from.at));
  if (!search_) return;
  if ((flags & established_flag) == 0) {
    search_->result.met_new_member = true;
    return;
  }
  search_->result.peer = from.at;
  end_search();
}

void PeerStanding::find_established(std::function<bool()> give_up,
                                    std::function<void(const Result&)> done) {
  search_ = Search{std::move(give_up), std::move(done)};
  continue_search();
}

void PeerStanding::continue_search() {
  if (!search_) return;
  if (search_->give_up()) return end_search();
  timer_.after(standing_interval);
  ask_peers();
}

void PeerStanding::end_search() {
  const Search search = *std::exchange(search_, std::nullopt);
  search.done(search.result);
}

void PeerStanding::ask_peers(bool lists_failed) {
  for (std::size_t i = 0; i < std::min(asked_peers_min + leaving_.size(), asked_peers_max); ++i)
    direct_.send_to_random_peer(standing_message(DirectMessageKind::standing_request,
                                                 lists_failed ? lists_failed_flag : 0));
}

bool PeerStanding::leaves(const Endpoint& at) const {
  return leaving_.contains(standing_key(at));
}

}  // namespace starling::member
