#include "node/member/direct/peer_standing.h"

#include "core/base/endpoint.h"

namespace starling::member {
namespace {

constexpr Duration standing_interval = std::chrono::milliseconds(100);
// The number grows with that of leaving peers, because all may have to respond.
constexpr std::size_t asked_peers_min = 3, asked_peers_max = 128;

Endpoint standing_key(const Endpoint& at) {
  return {unmapped(at.address), at.port};
}

}  // namespace

PeerStanding::PeerStanding(Context& context, DirectDispatcher& direct, const MembersMirror& mirror,
                           std::function<void()> on_failed_peers)
    : direct_(direct), timer_(context, [this] { continue_search(); }) {
  direct_.read({DirectMessageKind::standing_request},
               [=, this, &mirror](const ReplyTo& from, Bytes message) {
                 const auto request = read_message<StandingRequest>(message);
                 if (!request) return;
                 if (request->lists_failed) on_failed_peers();
                 own_.members = static_cast<std::uint32_t>(mirror.living());
                 direct_.reply(from, as_bytes(encode_fields(own_)));
               });
  direct_.read({DirectMessageKind::standing}, std::bind_front(&PeerStanding::on_response, this));
}

void PeerStanding::on_response(const ReplyTo& from, Bytes response) {
  const auto theirs = read_message<Standing>(response);
  if (!from.proven || !theirs) return;
  leaving_.erase(standing_key(from.at));  // it may have restarted
  if (own_.leaves && theirs->leaves) leaving_.insert(standing_key(from.at));
  if (!search_ || from.fleet) return;
  if (!theirs->established) {
    search_->result.met_new_member = true;
    return;
  }
  search_->result.peer = from.at;
  search_->result.members = theirs->members;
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
    direct_.send_to_random_peer(as_bytes(encode_fields(StandingRequest{lists_failed})));
}

void PeerStanding::ask_remote_peer(const Endpoint& gossip) {
  direct_.reply({.at = gossip, .fleet = true}, as_bytes(encode_fields(StandingRequest{})));
}

void PeerStanding::record_move(const Endpoint& at) {
  if (own_.leaves) moved_.insert(standing_key(at));
}

bool PeerStanding::has_moved(const Endpoint& at) const {
  return moved_.contains(standing_key(at));
}

bool PeerStanding::leaves(const Endpoint& at) const {
  return leaving_.contains(standing_key(at)) || has_moved(at);
}

}  // namespace starling::member
