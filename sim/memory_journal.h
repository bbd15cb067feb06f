// An in-memory journal that several sequencers share, for tests and campaigns.
//
// Each sequencer has its own handle, and only one handle may write. An append stays pending until
// the test completes it, so the test controls its latency and result. A batch that finish() has
// reported as `durable` is never lost.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "order/journal.h"
#include "wire/base/check.h"

namespace starling::sim {

class MemoryJournal {
 public:
  class Handle final : public order::Journal {
   public:
    Handle(MemoryJournal& shared, std::string name) : shared_(&shared), name_(std::move(name)) {}
    ~Handle() override { shared_->leave(*this); }
    Handle(const Handle&) = delete;
    Handle& operator=(const Handle&) = delete;

    void open(User& user) override {
      user_ = &user;
      opening_ = true;
      try_to_open();
    }
    void append(Batch batch) override {
      CHECK(!pending_ && !opening_);
      pending_ = std::move(batch);
    }

    void close() override {
      CHECK(!pending_ && !opening_);
      shared_->leave(*this);
    }

    // Completes a pending open() if no other handle is the writer. Call when the writer may be
    // gone.
    void try_to_open() {
      if (!opening_) return;
      if (shared_->writer_ != nullptr && shared_->writer_ != this) {
        return user_->on_waiting(shared_->writer_->name_, "");
      }
      shared_->writer_ = this;
      opening_ = false;
      std::vector<Content> kept;
      for (const Batch& batch : shared_->batches_) kept.push_back(batch.content);
      user_->on_open(std::move(kept));
    }

    bool appending() const { return pending_.has_value(); }
    // Completes the pending append with `result`. If `written` is true, the batch is stored even
    // though `result` reports a failure.
    void finish(Result result, bool written = false) {
      CHECK(pending_.has_value());
      if (shared_->writer_ != this) {
        result = Result::not_writer;  // fencing overrides the requested result
        written = false;
      }
      if (result == Result::durable || written) shared_->take(std::move(*pending_));
      pending_.reset();
      if (result == Result::not_writer || result == Result::failed) {
        shared_->leave(*this);
      }
      user_->on_appended(result, "");
    }
    // Reports the pending append as durable without storing it.
    void fake_durable() {
      CHECK(pending_.has_value());
      pending_.reset();
      user_->on_appended(Result::durable, "");
    }

   private:
    friend MemoryJournal;
    MemoryJournal* shared_;
    std::string name_;
    User* user_ = nullptr;
    bool opening_ = false;
    std::optional<Batch> pending_;
  };

  // Revokes the writer's role without notifying it, as an expired lease does.
  void depose() { writer_ = nullptr; }
  bool has_writer() const { return writer_ != nullptr; }
  // Sets how many batches are retained. Batches that are still needed are kept beyond that.
  void set_kept(std::size_t batches) { kept_ = batches; }
  // Simulates restoring an old backup: keeps only the oldest `batches` batches. There must be no
  // writer.
  void restore(std::size_t batches) {
    CHECK(writer_ == nullptr && batches <= batches_.size());
    batches_.erase(batches_.begin() + static_cast<std::ptrdiff_t>(batches), batches_.end());
  }
  const std::deque<order::Journal::Batch>& batches() const { return batches_; }
  std::size_t dropped() const { return dropped_; }  // number of batches trimmed from the front

 private:
  void take(order::Journal::Batch batch) {
    CHECK(batches_.empty() || batch.first > batches_.back().last);
    batches_.push_back(std::move(batch));
    while (batches_.size() > kept_ && batches_.front().last < batches_.back().needed) {
      batches_.pop_front();
      ++dropped_;
    }
  }
  void leave(Handle& handle) {
    if (writer_ == &handle) writer_ = nullptr;
  }

  Handle* writer_ = nullptr;
  std::deque<order::Journal::Batch> batches_;
  std::size_t kept_ = SIZE_MAX;
  std::size_t dropped_ = 0;
};

}  // namespace starling::sim
