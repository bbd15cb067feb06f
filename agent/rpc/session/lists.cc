// RpcSession: member lists, which are selected and encoded in batches.
#include "agent/loop/event_loop.h"
#include "agent/members/filter.h"
#include "agent/rpc/session.h"

namespace starling::agent {
namespace {

// Time budget per loop iteration for selecting members.
constexpr Duration selection_time_max = std::chrono::milliseconds(5);

}  // namespace

void RpcSession::members() {
  if (begin_remote_list({})) return;
  listing_ = backend_.members().list();
  begin_list();
}

void RpcSession::hosted() {
  respond_with_members(backend_.cell_members(),
                       [this](const MemberView& member) { return backend_.hosts(member.name); });
}

void RpcSession::members_filtered(const MembersFilteredRequest& request) {
  auto filter = MemberFilter::from(request, std::bind_front(&Backend::retains, &backend_));
  if (!filter) return close("failed to compile a members-filtered expression");
  if (begin_remote_list(request)) return;
  // Shared, because std::function must be copyable.
  const auto shared = std::make_shared<MemberFilter>(std::move(*filter));
  const auto selector = [shared](const MemberView& member) { return shared->matches(member); };
  respond_with_members(request.cell_only ? backend_.cell_members() : backend_.members(), selector,
                       [shared] { shared->clear_cache(); });
}

void RpcSession::respond_with_members(MembersMirror& members, MemberSelector selector,
                                      std::function<void()> next_batch) {
  listing_ = members.list();
  selector_ = std::move(selector);
  next_batch_ = std::move(next_batch);
  continue_work();
}

void RpcSession::continue_work() {
  if (closing_) selector_ = nullptr;
  if (closing_) remote_list_.reset();
  if (remote_list_) continue_remote_list();
  if (std::exchange(requests_wait_, false)) process();
  if (!selector_) return;
  if (listing_->lost()) return close_lost_list();
  if (next_batch_) next_batch_();
  const Instant until = EventLoop::now() + selection_time_max;
  if (listing_->select(selector_, [&] { return EventLoop::now() >= until; })) return on_output_();
  selector_ = nullptr;
  next_batch_ = nullptr;
  begin_list();
}

bool RpcSession::begin_remote_list(const MembersFilteredRequest& request) {
  auto body = backend_.remote_members(request);
  if (!body) return false;
  body->on_wake([this] {
    remote_list_->ready = true;
    on_output_();
  });
  remote_list_ = RemoteList{std::move(body)};
  return true;
}

void RpcSession::continue_remote_list() {
  if (!remote_list_->ready || output().size() >= listing_bytes_max) return;
  std::string chunk;
  const ChunkSource::Then then = remote_list_->body->read(chunk);
  remote_list_->ready = then == ChunkSource::Then::more;
  if (then == ChunkSource::Then::failed) {
    if (remote_list_->begun) return close(chunk);
    respond(chunk);
    append_members_header(output_, 0);
  } else if (!chunk.empty()) {
    if (!std::exchange(remote_list_->begun, true)) respond("");
    output_ += chunk;
  }
  if (then == ChunkSource::Then::failed || then == ChunkSource::Then::end) {
    remote_list_.reset();
    output_ += std::exchange(held_back_, {});
    requests_wait_ = true;
  }
  on_output_();
}

void RpcSession::close_lost_list() {
  listing_.reset();
  selector_ = nullptr;
  close("too slow: the member list changed too much while it was sent");
}

void RpcSession::begin_list() {
  append(output_, ResponseHeader{.error = "", .sequence = header_.sequence});
  append_members_header(output_, listing_->size());
  continue_listing();
}

// Encodes members until listing_bytes_max bytes are pending.
void RpcSession::continue_listing() {
  if (closing_ || selector_) return;
  if (listing_->lost()) return close_lost_list();
  if (output().size() >= listing_bytes_max / 2) return;
  output_.erase(0, std::exchange(output_sent_, 0));
  while (listing_->left() > 0 && output_.size() < listing_bytes_max) {
    append(output_, listing_->next());
  }
  if (listing_->left() == 0) {
    listing_.reset();
    output_ += std::exchange(held_back_, {});
  }
  on_output_();
}

}  // namespace starling::agent
