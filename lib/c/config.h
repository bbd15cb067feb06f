// starling_config, and the Settings that it yields for each kind of node.
#pragma once

#include <map>
#include <memory>

#include "lib/c/base.h"
#include "lib/c/options.h"
#include "lib/c/saved_state.h"
#include "node/limits/table.h"

namespace starling::capi {

// A function of the application and its argument.
template <class Function>
struct Callback {
  Function function = nullptr;
  void* context = nullptr;
};
struct Callbacks {
  Callback<starling_tag_matcher> match_tag;
  Callback<starling_admission> admit;
  Callback<std::uint64_t (*)(void*)> wall_clock;
};

// The KV store or ordering within a node. Only starling_config_enable_*() refers to an
// implementation, so a static link omits the unused ones.
class OptionalService {
 public:
  virtual ~OptionalService() = default;
  virtual node::LimitInputs limit_inputs() { return {}; }
  virtual void add_counters(Pairs&) const {}
};
class Node;
using ServiceFactory = std::unique_ptr<OptionalService> (*)(Node& node);

enum class NodeKind : std::uint8_t { managed, polled };

// A node's membership in a fleet.
class CellService {
 public:
  virtual ~CellService() = default;
  virtual std::string name() const = 0;
  // Returns true if the node lists this member in another cell.
  virtual bool is_remote(std::string_view name) const = 0;
  // Returns STARLING_ENOTREADY if an event could not leave the cell.
  virtual int admit_event() const = 0;
  // Adds the cell's own tags to those of the application.
  virtual void keep_tags(member::Tags& tags) const = 0;
  // See fleet::Mailbox::send().
  virtual void send(const std::string& to, Bytes payload,
                    std::function<void(const Error&)> done) = 0;
};
// The steps of a start with "cell". Only starling_config_enable_cells() refers to their code.
struct CellSteps {
  // Validates the options, and returns a label of the final length.
  Result<std::string> (*check)(const Settings& settings);
  // Chooses the cell with Settings::earlier, sets the labels and tags, and returns its name.
  Result<std::string> (*enter)(Settings& settings, NodeKind kind);
  std::unique_ptr<CellService> (*start)(Node& node);
  ServiceFactory kv;  // for a bridge
};
std::unique_ptr<OptionalService> start_store(Node& node);

// Returns the settings without the advertised endpoint and the entropy, and so not yet validated.
Result<Settings> settings_of(const starling_config& config, NodeKind kind);

// Encodes `tags`, together with the tags of options.
Result<std::string> encode_own_tags(member::Tags tags, const Settings& settings);

}  // namespace starling::capi

struct starling_config {
  // Remembers the first failure, and returns the code.
  int reject(starling::capi::Failure failure);

  std::multimap<std::string, std::string> values;  // by key
  std::optional<starling::capi::Failure> first_failure;
  std::optional<starling::capi::SavedState> saved;
  std::optional<starling::Entropy> entropy;
  std::optional<std::string> meta;
  starling::capi::Callbacks callbacks;
  starling::capi::ServiceFactory kv = nullptr, ordering = nullptr;
  const starling::capi::CellSteps* cells = nullptr;
  bool separates_replies = false;
};
