// Computes the tags that peers see from the agent's own tags and its service instances.
//
// The operator's maintenance is among the own tags, so it is stored with them, and check results
// never change it. It is a tag of maintenance_key(), or a state under an instance's own key. Pure
// functions.
#pragma once

#include "agent/config/options.h"
#include "agent/config/services.h"
#include "node/own_tags.h"

namespace starling::agent {

struct ServiceState {
  std::string key, value;  // the tag while the instance is up
  std::string state;       // from its checks
};
ServiceState service_state(const ServiceSpec& service, std::string state);
// Returns the configured instances as they are before their first checks.
std::vector<ServiceState> initial_states(const Config& config);

// A selector is an instance's id, NAME-PORT, a service's name, or "" for all instances. It also
// covers instances that are defined later. Its tag holds their state, and is not published.
inline std::string maintenance_key(const std::string& selector) {
  return "svc-maintenance:" + selector;
}
// Returns the selectors that cover an instance.
std::vector<std::string> selectors_of(const ServiceState& service);
// Returns the state that the operator has given to an instance, or "".
std::string maintenance_state(const Tags& own, const ServiceState& service);

struct PublishedTags : node::FittedTags {
  bool shortened = false;  // a reason or a warning did not fit
};
// Fails, with a message for the user, unless the tags fit with every instance down and with
// node::with_reserved_tags(). A removal, a maintenance or a resignation thus always fits.
std::expected<PublishedTags, std::string> publish_tags(const Tags& own,
                                                       std::span<const ServiceState> services,
                                                       const node::Options& options);

}  // namespace starling::agent
